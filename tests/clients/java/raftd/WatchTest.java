package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.await;
import static raftd.Fault.event;
import static raftd.Fault.reject;
import static raftd.Fault.respond;
import static raftd.Fault.staySilent;
import static raftd.WatchReader.RESET;
import static raftd.WatchReader.putEvent;

import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import org.junit.jupiter.api.Test;

/** The events of a watch of keys, its beginning and its end. */
final class WatchTest extends ClientTestCase {
    @Test
    void watchConnectsAtTheFirstHasNextWhichConsumesNothing() {
        Watch<Event> watch = db.watch("k");
        Iterator<Event> events = watch.iterator();
        long modified = db.put("k", 1);
        assertEquals(List.of(), rig.requests("watch"));
        assertFalse(watch.isConnected());

        assertTrue(events.hasNext());
        assertTrue(events.hasNext());
        assertEquals(RESET, events.next());
        assertEquals(putEvent("k", "1", modified), events.next());
        assertInstanceOf(Event.Synced.class, events.next());
        assertTrue(watch.isConnected());
    }

    @Test
    void timeoutCountsFromTheFirstHasNextAndNotWhileTheCallerWorks() {
        RaftdClient client = connect(builder(rig.proxied()).timeout(ONE_ATTEMPT));
        Iterator<Event> late = client.watch("late").iterator();
        Iterator<Event> slow = client.watch("slow").iterator();
        assertEquals(RESET, slow.next());
        int connections = rig.requests("slow").size();

        rig.inject(staySilent().matching("silent").always());
        for (int i = 0; i < 2; i++) { // Together, these take longer than the timeout and an attempt.
            assertThrowsExactly(UnavailableException.class, () -> client.watch("silent").iterator().hasNext());
        }
        assertEquals(RESET, late.next());
        long modified = direct.put("slow", 1);
        assertInstanceOf(Event.Synced.class, slow.next());
        assertEquals(putEvent("slow", "1", modified), slow.next());
        assertEquals(connections, rig.requests("slow").size());
    }

    @Test
    void closeFromAnotherThreadEndsTheLoopWithoutAnError() {
        Watch<Event> watch = db.watch("k");
        WatchReader<Event> events = new WatchReader<>(watch);
        events.expect(RESET);
        watch.close();
        events.join();
        assertFalse(watch.isConnected());
        watch.close();
        await("the connection to close", () -> rig.connections() == 0);
    }

    @Test
    void closeAlsoEndsAnAttemptAndAPause() {
        rig.inject(staySilent().matching("attempt").always());
        rig.inject(reject(503, "no_leader").header("Retry-After", "600").matching("pause").always());
        for (String key : List.of("attempt", "pause")) {
            Watch<Event> watch = connect(builder(rig.proxied()).timeout(Duration.ofMinutes(10))).watch(key);
            WatchReader<Event> events = new WatchReader<>(watch);
            rig.awaitRequests(key, 1);
            watch.close();
            events.join();
        }
    }

    @Test
    void closedWatchDeliversNothingMore() {
        rig.inject(respond(200, event("reset", "{}").repeat(10)));
        Watch<Event> watch = db.watch("k");
        Iterator<Event> events = watch.iterator();
        events.next();
        watch.close();
        assertFalse(events.hasNext());
        assertThrows(NoSuchElementException.class, events::next);

        Watch<Event> unused = db.watch("unused");
        unused.close();
        assertFalse(unused.iterator().hasNext());
        assertEquals(List.of(), rig.requests("unused"));
    }

    @Test
    void loopMayUseTheClient() {
        try (Watch<Event> watch = db.watch("n")) {
            for (Event event : watch) {
                if (event instanceof Event.Synced && db.add("n", 1) == 3) {
                    break;
                }
            }
        }
        assertEquals("3", stored("n"));
    }
}
