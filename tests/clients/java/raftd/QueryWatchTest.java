package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static raftd.Checks.assertRejected;
import static raftd.Fault.event;
import static raftd.Fault.respond;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The results of {@code watchQuery}. */
final class QueryWatchTest extends ClientTestCase {
    @Test
    void rejectedQueryEndsItsWatchAlsoLater() {
        assertRejected("invalid_command", new WatchReader<>(db.watchQuery(Map.of("op", "none")))::join);
        String refused = "{\"status\":422,\"code\":\"invalid_command\",\"refusal\":{\"code\":\"taken\"}}";
        for (Fault fault : List.of(respond(422, refused), respond(200, event("end", refused)))) {
            WatchReader<Result> results = new WatchReader<>(db.watchQuery(getQuery("k")));
            results.expectValue(null);
            rig.inject(fault);
            rig.disconnect();
            assertEquals(Optional.of(Json.parse("{\"code\":\"taken\"}")),
                    assertRejected("invalid_command", results::join).refusal());
        }
    }
}
