package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The idle connections of a node. */
final class NodeTest {
    /** A request on an old connection could cross the node's closing of it, and its outcome would be unknown. */
    @ParameterizedTest
    @CsvSource({"PT1H, true", "PT0S, false"})
    void connectionIsReusedOnlyWithinTheIdleTimeout(Duration idleTimeout, boolean isReused) throws IOException {
        try (MockNode server = new MockNode(MockNode::endsWithReset)) {
            Node node = new Node(NodeUrl.parse(server.url()), idleTimeout);
            Connection first = node.borrow(new Scope());
            node.giveBack(first);
            Connection second = node.borrow(new Scope());
            second.reset();
            assertEquals(isReused, second == first);
        }
    }
}
