package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertContains;
import static raftd.Checks.assertFails;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;
import static raftd.Fault.holdRequest;
import static raftd.Fault.reject;
import static raftd.Option.stale;
import static raftd.Option.timeout;
import static raftd.Option.ttl;
import static raftd.WatchReader.RESET;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The limit on the calls of one client, and the requests that do not wait for it. */
final class CallLimitTest extends ClientTestCase {
    private static final int LIMIT = 128;

    /** Starts writes that last until the faults are cleared, and waits until they fill the limit. */
    private List<Background<Long>> startCrowd(int count) {
        rig.inject(holdRequest().matching("crowd").always());
        List<Background<Long>> crowd = Background.startMany(count, i -> db.add("crowd", 1));
        await("the calls to fill the limit", () -> rig.idempotencyKeys("crowd").size() >= LIMIT);
        return crowd;
    }

    @Test
    void furtherCallsWaitAndAreRejectedIfTheyEndMeanwhile() {
        List<Background<Long>> crowd = startCrowd(LIMIT + 20);
        RaftdException late =
                assertFails(UnavailableException.class, "timeout", () -> db.put("late", 1, timeout(BRIEF)));
        assertContains("behind other calls", late.getMessage());

        Background<Long> interrupted = Background.start(() -> db.put("late", 1));
        interrupted.awaitParked();
        interrupted.interrupt();
        assertRejected("canceled", interrupted::get);
        assertTrue(interrupted.endedInterrupted());

        assertEquals(LIMIT, rig.idempotencyKeys("crowd").size());
        rig.clearFaults();
        Background.getAll(crowd);
        assertEquals(Integer.toString(LIMIT + 20), stored("crowd"));
        assertEquals(List.of(), rig.requests("late"));
    }

    @Test
    void renewalsReleasesStreamsAndStaleReadsDoNotWait() {
        HeldLock lock = db.lock("lock", LONG_TTL);
        Registration registration = db.register("registered", 1, ttl(Duration.ofSeconds(6)));
        HeldLock renewed = db.lock("renewed", ttl(Duration.ofSeconds(24)));
        startCrowd(LIMIT);
        rig.forgetRequests();

        assertEquals(Optional.empty(), db.entry("k", stale()));
        new WatchReader<>(db.watch("k")).expect(RESET);
        assertEquals(List.of(), db.mirror("k").list());
        lock.close();
        assertNull(stored("lock"));
        rig.awaitRequests("registered", 1);
        await("a renewal", () -> !rig.requests("renewed").isEmpty() || !renewed.isHeld());
        registration.close();
        renewed.close(); // Throws if the lock was lost.
        assertEquals(List.of(), direct.list(""));
    }

    @Test
    void closeEndsTheCallsThatWait() {
        startCrowd(LIMIT);
        Background<Long> waiting = Background.start(() -> db.put("late", 1));
        waiting.awaitParked();
        db.close();
        assertRejected("closed", waiting::get);
        assertEquals(List.of(), rig.requests("late"));
    }

    @Test
    void failedCallsGiveBackTheirPlace() {
        rig.inject(reject(507, "storage_full").matching("failing").always());
        for (int i = 0; i <= LIMIT; i++) {
            assertRejected("storage_full", () -> db.put("failing", 1));
        }
    }
}
