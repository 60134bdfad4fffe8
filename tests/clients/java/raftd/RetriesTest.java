package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertContains;
import static raftd.Checks.assertFails;
import static raftd.Checks.assertRejected;
import static raftd.Fault.loseResponse;
import static raftd.Fault.reject;
import static raftd.Fault.respond;
import static raftd.Fault.staySilent;
import static raftd.Option.timeout;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Which failures a call retries, where it goes next, and when it gives up. */
final class RetriesTest extends ClientTestCase {
    /** Returns a client whose first URL leads to the proxy, and whose second leads past it. */
    private RaftdClient connectWithBypass() {
        return connect(rig.proxied().get(0), rig.urls().get(0));
    }

    @Test
    void retriesSendTheSameKeyAndTheSameBytes() {
        AtomicInteger encodings = new AtomicInteger();
        Codec changing = Codec.of(value -> Integer.toString(encodings.incrementAndGet()), (json, type) -> null);
        for (Fault fault : List.of(reject(429, "overloaded"), reject(500, "internal"), reject(503, "no_leader"),
                respond(502, "<html>"), loseResponse())) {
            rig.inject(fault);
        }
        connect(builder(rig.proxied()).codec(changing)).put("k", Instant.EPOCH);
        List<Rig.Received> attempts = rig.requests("");
        assertTrue(attempts.size() >= 6);
        assertEquals(1, attempts.stream().map(Rig.Received::body).distinct().count());
        assertEquals(1, rig.idempotencyKeys("").size());
        assertFalse(rig.idempotencyKeys("").contains(""));
        assertEquals("1", stored("k"));
    }

    @Test
    void equalWritesHaveDifferentKeys() {
        assertEquals(List.of(1L, 2L, 3L), List.of(db.add("n", 1), db.add("n", 1), direct.add("n", 1)));
    }

    @Test
    void fullDiskAndErrorsOfTheCallerAreFinal() {
        Map.of(400, "bad_request", 403, "forbidden", 507, "storage_full").forEach((status, code) -> {
            rig.inject(reject(status, code));
            RejectedException e = assertRejected(code, () -> db.put("k", 1));
            assertEquals(status, e.status());
            assertContains("injected", e.getMessage());
        });
        assertNull(stored("k"));
    }

    @Test
    void redirectIsNotFollowed() {
        for (int status : List.of(302, 307)) {
            rig.inject(respond(status, "").header("Location", rig.urls().get(0) + "/v1/propose"));
            assertEquals(status, assertRejected("bad_response", () -> db.put("k", 1)).status());
        }
        assertNull(stored("k"));
    }

    @Test
    void clientStaysAtANodeUntilThatFails() {
        RaftdClient client = connectWithBypass();
        client.entry("first");
        rig.inject(reject(429, "overloaded"));
        client.entry("failing");
        client.entry("later");
        assertEquals(List.of(1, 1, 0),
                List.of(rig.requests("first").size(), rig.requests("failing").size(), rig.requests("later").size()));
    }

    @Test
    void retryAfterDoesNotDelayTheNextNode() {
        rig.inject(reject(503, "no_leader").header("Retry-After", "600").always());
        assertEquals(1, connectWithBypass().add("n", 1));
    }

    @Test
    void retryAfterIsObeyedOnceAllNodesHaveFailedAndTheTimeoutNamesTheErrorOfANode() {
        rig.inject(reject(503, "no_leader").header("Retry-After", "600").always());
        RaftdClient client = connect(rig.proxied().get(0), rig.deadUrl());
        RaftdException e =
                assertFails(UnavailableException.class, "no_leader", () -> client.put("k", 1, timeout(ONE_ATTEMPT)));
        assertEquals(503, e.status());
        assertEquals(1, rig.requests("").size());
    }

    @Test
    void attemptsPauseAndGetLongerWithEachRound() {
        rig.inject(reject(503, "no_leader").times(2));
        db.entry("k");
        List<String> timeouts = rig.requests("").stream().map(request -> request.parameter("timeout")).toList();
        assertEquals(List.of("2000ms", "4000ms", "8000ms"), timeouts);

        // The shortest pause is 20 ms. A slow machine only lowers the count.
        rig.inject(reject(503, "no_leader").always());
        assertThrowsExactly(UnavailableException.class, () -> db.entry("hasty", timeout(BRIEF)));
        assertTrue(rig.requests("hasty").size() <= BRIEF.toMillis() / 20 + 1);
    }

    @Test
    void nodeThatStaysSilentOrStallsInTheBodyIsLeft() {
        direct.put("k", "x".repeat(5000));
        rig.inject(staySilent().matching("\"add\"").always());
        rig.inject(staySilent().with("stall_after", 1000).always());
        Background<Long> write = Background.start(() -> connectWithBypass().add("n", 1));
        assertEquals(5000, connectWithBypass().get("k", String.class).orElseThrow().length());
        assertEquals(1, write.get());
    }

    @Test
    void callThatEndsAtASilentNodeLeavesItOrEveryShortCallWouldFailThere() {
        rig.inject(staySilent().always());
        RaftdClient client = connectWithBypass();
        assertThrows(RaftdException.class, () -> client.entry("short", timeout(Duration.ofSeconds(1))));
        client.entry("next");
        assertEquals(List.of(), rig.requests("next"));
    }

    @Test
    void responseThatArrivesSteadilyIsCutOffOnlyByTheTimeout() {
        direct.put("k", "x".repeat(35_000));
        rig.inject(new Fault(Map.of("rate", 10_000)).always()); // The body takes longer than an attempt may be silent.
        Background<?> hasty = Background.start(() -> db.list("", timeout(ONE_ATTEMPT)));
        assertEquals(35_000, db.get("k", String.class).orElseThrow().length());
        assertEquals(1, rig.requests("\"get\"").size());
        assertThrowsExactly(UnavailableException.class, hasty::get);
    }
}
