package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;
import static raftd.Fault.cutAfter;
import static raftd.Fault.event;
import static raftd.Fault.reject;
import static raftd.Fault.respond;
import static raftd.WatchReader.RESET;
import static raftd.WatchReader.putEvent;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** How a watch goes on after a failure, without losing or repeating an event. */
final class WatchResumptionTest extends ClientTestCase {
    /** Each cut costs a pause, so several threads share the positions. */
    private static final int THREADS = 16;

    private static final String END = "{\"code\":\"shutting_down\",\"status\":503}";

    @Test
    void streamThatIsCutAtAnyByteDeliversEachEventOnce() {
        String value = "\"Å\u2028\u0085😀\"";
        List<Event[]> expected = IntStream.range(0, THREADS).mapToObj(i -> {
            String a = "cut-" + i + "-a";
            String b = "cut-" + i + "-b";
            return new Event[] {RESET, putEvent(a, value, direct.put(a, Json.parse(value))),
                putEvent(b, value, direct.put(b, Json.parse(value)))};
        }).toList();
        int size = 0;
        do {
            rig.forgetRequests();
            int first = size;
            Background.getAll(Background.startMany(THREADS, i -> {
                String prefix = "cut-" + i + "-";
                rig.inject(cutAfter(first + i).matching(prefix));
                try (Watch<Event> watch = db.watchPrefix(prefix)) {
                    return new WatchReader<>(watch).expect(expected.get(i));
                }
            }));
            size += THREADS;
        } while (rig.requests("").size() > THREADS);
        assertTrue(size > 400, "a whole stream is long");
    }

    @Test
    void oldDataIsNotRepeatedAfterABrokenConnectionOrACleanEnd() {
        long old = direct.put("old", 1);
        WatchReader<Event> events = new WatchReader<>(db.watchPrefix(""));
        events.expect(RESET, putEvent("old", "1", old));
        rig.disconnect();
        events.expect(putEvent("new", "1", direct.put("new", 1)));
        rig.inject(respond(200, ""));
        rig.inject(respond(200, event("end", END)));
        rig.disconnect();
        events.expect(putEvent("new", "2", direct.put("new", 2)));
    }

    @Test
    void watchResumesWithTheIdOfTheLastWholeBlock() {
        rig.inject(respond(200, event("novel", "{}") + "id: whole\n\nid: partial\n"));
        rig.inject(respond(200, event("end", END) + event("delete", "{\"key\":\"k\"}")));
        rig.inject(respond(200, "id: damaged\n" + event("put", "{\"key\":\"k\"}")));
        rig.inject(respond(200, "id: 0\r\n\r\n"));
        new WatchReader<>(db.watch("k")).expect(RESET);
        assertEquals(List.of("", "whole", "whole", "whole", "0"),
                rig.requests("").stream().limit(5).map(request -> request.header("last-event-id")).toList());
    }

    @Test
    void lossOfPermissionEndsAWatchAsAStatusOrAsAnEvent() {
        Map.of(401, "unauthorized", 403, "forbidden").forEach((status, code) -> {
            String problem = "{\"code\":\"" + code + "\",\"status\":" + status + "}";
            for (Fault fault : List.of(respond(status, problem), respond(200, event("end", problem)))) {
                Watch<Event> watch = db.watch("k");
                WatchReader<Event> events = new WatchReader<>(watch);
                events.expect(RESET);
                rig.inject(fault);
                rig.disconnect();
                assertEquals(status, assertRejected(code, events::join).status());
                assertFalse(watch.isConnected());
            }
        });
    }

    @Test
    void watchStartsAfreshInAnotherCluster() {
        long old = direct.put("old", 1);
        WatchReader<Event> events = new WatchReader<>(db.watchPrefix(""));
        events.expect(RESET, putEvent("old", "1", old));
        rig.replaceCluster();
        events.expect(RESET);
        events.expect(putEvent("new", "1", db.put("new", 1)));
    }

    @Test
    void laterConnectionsOutlastTheTimeoutAndAnyOtherError() {
        RaftdClient client = connect(builder(rig.proxied()).timeout(ONE_ATTEMPT));
        Watch<Event> watch = client.watch("k");
        WatchReader<Event> events = new WatchReader<>(watch);
        events.expect(RESET);
        rig.inject(respond(404, ""));
        rig.inject(reject(507, "storage_full"));
        rig.inject(reject(429, "overloaded").always());
        rig.disconnect();
        rig.awaitRequests("watch", 4);
        assertThrowsExactly(UnavailableException.class, () -> client.entry("k")); // Takes as long as the timeout.
        assertFalse(watch.isConnected());
        rig.clearFaults();
        events.expect(putEvent("k", "1", direct.put("k", 1)));
        assertTrue(watch.isConnected());
    }

    @Test
    void connectionsThatEndAtOnceAreNotRepeatedWithoutAPause() {
        rig.inject(respond(200, event("reset", "{}")).always());
        RaftdClient hasty = connect(builder(rig.proxied()).timeout(BRIEF));
        assertThrowsExactly(UnavailableException.class, () -> hasty.mirror(""));
        // The shortest pause is 20 ms. A slow machine only lowers the count.
        assertTrue(rig.requests("").size() <= BRIEF.toMillis() / 20 + 1);
    }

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
