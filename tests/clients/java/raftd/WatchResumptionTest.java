package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static raftd.Checks.await;
import static raftd.Fault.event;
import static raftd.Fault.respond;
import static raftd.WatchReader.RESET;
import static raftd.WatchReader.putEvent;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** When a watch leaves its node, and what it logs. */
final class WatchResumptionTest extends ClientTestCase {
    @Test
    void lastingFailureIsLoggedOnce() {
        String code = "full_" + UUID.randomUUID();
        AtomicInteger warnings = countWarnings(code);
        // A failure counts as lasting once it has outlasted the timeout.
        new WatchReader<>(connect(builder(rig.proxied()).timeout(ONE_ATTEMPT)).watch("k")).expect(RESET);
        rig.inject(respond(429, Map.of("code", code, "detail", code)).always());
        rig.disconnect();
        await("a warning", () -> warnings.get() > 0);
        rig.awaitRequests("watch", rig.requests("watch").size() + 2);
        assertEquals(1, warnings.get());
    }

    /** This node's comments prevent 20 s of silence, so only a probe can make its streams leave. */
    @Test
    void streamsLeaveANodeThatIgnoresProbes() throws IOException {
        MockNode frozen = closeAfterTest(new MockNode(socket -> {
            if (!MockNode.readRequest(socket).contains("watch")) {
                MockNode.endsWithReset(socket);
                return;
            }
            MockNode.send(socket, "HTTP/1.1 200 OK\r\n\r\n" + event("reset", "{}") + event("synced", "{\"index\":1}"));
            while (true) {
                Checks.sleep(Duration.ofSeconds(12));
                MockNode.send(socket, ":\n\n");
            }
        }));
        RaftdClient client = connect(frozen.url(), rig.urls().get(0));
        long modified = direct.put("k", 1);
        Mirror mirror = client.mirror("");
        WatchReader<Event> events = new WatchReader<>(client.watch("k"));
        events.expect(RESET);
        events.expect(RESET, putEvent("k", "1", modified));
        awaitContents("k=1", mirror);
    }

    /** A client with TLS rarely probes, so its calls are the first to find a frozen node. */
    @Test
    void streamsFollowACallThatHasLeftTheirSilentNode() {
        RaftdClient client = connect(rig.proxied().get(0), rig.urls().get(0));
        WatchReader<Event> events = new WatchReader<>(client.watch("k"));
        events.expect(RESET);
        int port = rig.requests("watch").get(0).port();
        rig.inject(Fault.dropRequest().matching("/v1/propose").always());
        long modified = client.put("k", 1);
        await("the stream to move", () -> !rig.clientPorts().contains(port));
        events.expect(putEvent("k", "1", modified));
    }

    @Test
    void quietStreamStaysAtANodeThatRespondsToProbesEvenWithAnError() {
        RaftdClient client = connect(rig.proxied().get(0), rig.urls().get(0));
        WatchReader<Event> events = new WatchReader<>(client.watch("k"));
        events.expect(RESET);
        int port = rig.requests("watch").get(0).port();
        rig.awaitRequests("/healthz", 1);
        rig.inject(respond(404, "").matching("/healthz").always()); // A proxy may not know the path.
        rig.awaitRequests("/healthz", 2);
        await("the end of the probe", () -> rig.clientPorts().size() <= 1);
        events.expect(putEvent("k", "1", direct.put("k", 1)));
        assertEquals(List.of(port), rig.clientPorts());
    }
}
