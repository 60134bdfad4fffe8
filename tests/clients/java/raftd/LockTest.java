package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertContains;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;
import static raftd.Fault.dropRequest;
import static raftd.Fault.holdRequest;
import static raftd.Fault.loseResponse;
import static raftd.Fault.reject;
import static raftd.Option.timeout;
import static raftd.Option.ttl;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** The acquisition, the renewal and the release of a lock. */
final class LockTest extends ClientTestCase {
    private int countTries() {
        return rig.idempotencyKeys(CREATION).size();
    }

    @Test
    void fenceIsTheVersionOfTheKeyAndGrows() {
        long previous = 0;
        for (int i = 0; i < 2; i++) {
            try (HeldLock lock = db.lock("lock", LONG_TTL)) {
                assertTrue(lock.isHeld());
                assertEquals(direct.entry("lock").orElseThrow().modified(), lock.fence());
                assertTrue(lock.fence() > previous);
                previous = lock.fence();
            }
            assertNull(stored("lock"));
        }
    }

    @Test
    void lockLivesTenSecondsByDefaultAndNamesItsProcess() {
        db.lock("lock");
        assertContains("\"ttl_ms\":10000", rig.requests(CREATION).get(0).body());
        Json holder = direct.entry("lock").orElseThrow().value();
        assertEquals(ProcessHandle.current().pid(), holder.get("pid").orElseThrow().decode(Long.class));
    }

    @Test
    void anyThreadMayCloseALockAndARepetitionLeavesTheSuccessorAlone() {
        HeldLock first = db.lock("lock", LONG_TTL);
        Background.run(first::close).get();
        assertFalse(first.isHeld());
        HeldLock second = db.lock("lock", LONG_TTL);
        first.close();
        assertNotNull(stored("lock"));
        second.close();
        assertFalse(isLossSignaled(first), "a release is no loss");
    }

    @Test
    void tryLockIsEmptyWhileThereIsAHolderEvenInTheSameThread() {
        HeldLock holder = direct.lock("lock", LONG_TTL);
        assertEquals(Optional.empty(), db.tryLock("lock", Duration.ZERO));
        assertEquals(1, countTries());
        assertEquals(Optional.empty(), db.tryLock("lock", BRIEF));
        assertEquals(Optional.empty(), direct.tryLock("lock", Duration.ZERO));
        holder.close();
        assertTrue(db.tryLock("lock", Duration.ZERO).isPresent());
    }

    @Test
    void tryLockReportsAnOutageRatherThanAHolder() {
        rig.inject(reject(503, "no_leader").always());
        assertThrowsExactly(UnavailableException.class, () -> db.tryLock("lock", Duration.ZERO, timeout(BRIEF)));
    }

    @Test
    void waitOutlastsTheTimeoutAndGetsAnExpiredLockWithoutPolling() {
        direct.put("lock", "crashed", ttl(ONE_ATTEMPT.plusSeconds(1)));
        assertTrue(db.tryLock("lock", ChronoUnit.FOREVER.getDuration(), timeout(ONE_ATTEMPT)).isPresent());
        assertTrue(countTries() <= 2);
    }

    @Test
    void releaseJustBeforeTheWatchIsNotMissed() {
        rig.inject(holdRequest().matching("watch").always());
        HeldLock holder = direct.lock("lock", LONG_TTL);
        Background<HeldLock> waiter = Background.start(() -> db.lock("lock"));
        rig.awaitRequests("watch", 1);
        holder.close();
        rig.clearFaults();
        assertTrue(waiter.get().fence() > holder.fence());
    }

    @Test
    void waitersOfOneClientTakeTurnsSoThatAReleaseDoesNotWakeThemAll() {
        int count = 20;
        HeldLock holder = direct.lock("lock", LONG_TTL);
        List<Background<Long>> waiters = Background.startMany(count, i -> {
            try (HeldLock lock = db.lock("lock", LONG_TTL)) {
                return lock.fence();
            }
        });
        await("all to have tried", () -> countTries() == count);
        assertEquals(Optional.empty(), db.tryLock("lock", BRIEF), "a wait ends also out of turn");
        holder.close();
        assertEquals(count, Set.copyOf(Background.getAll(waiters)).size());
        assertEquals(2 * count + 1, countTries());
    }

    @Test
    void keyWithoutExpiryIsAnErrorRatherThanAnEndlessWait() {
        direct.put("lock", "data");
        assertRejected("not_a_lock", () -> db.lock("lock"));
        assertRejected("not_a_lock", () -> db.tryLock("lock", Duration.ZERO));
        assertEquals("\"data\"", stored("lock"));
    }

    @Test
    void renewalsOutliveTheTimeoutOfTheCallAndIgnoreRetryAfter() {
        try (HeldLock lock = db.lock("lock", ttl(Duration.ofSeconds(9)), timeout(ONE_ATTEMPT))) {
            rig.forgetRequests();
            rig.inject(reject(429, "overloaded").header("Retry-After", "600").matching(RENEWAL));
            rig.awaitRequests(RENEWAL, 2);
            assertTrue(lock.isHeld());
            assertEquals(lock.fence(), direct.entry("lock").orElseThrow().modified());
        }
        // With an idempotency key, a retry would report success without renewing.
        assertEquals(Set.of(""), rig.idempotencyKeys(RENEWAL));
        assertEquals("1500ms", rig.requests(RENEWAL).get(0).parameter("timeout"), "a sixth of the time to live");
    }

    @Test
    void retryOfAnAcquisitionThatHasExpiredDoesNotHoldTheLock() {
        rig.inject(loseResponse().matching(CREATION));
        rig.inject(holdRequest().matching(CREATION).always());
        Background<?> late = Background.start(() -> db.tryLock("lock", Duration.ZERO, ttl(Duration.ofSeconds(1))));
        rig.awaitRequests(CREATION, 2);
        direct.lock("lock", LONG_TTL);
        rig.clearFaults();
        assertEquals(Optional.empty(), late.get());
    }

    @Test
    void acquisitionWhoseFirstRenewalIsLateStillReturnsAHeldLock() {
        rig.inject(dropRequest().matching(RENEWAL).always());
        Background<Boolean> isHeld = Background.start(() -> db.lock("lock", ttl(Duration.ofSeconds(4))).isHeld());
        rig.awaitRequests(RENEWAL, 1);
        direct.touch("lock", Duration.ofHours(1)); // The cluster must still have the key.
        rig.awaitRequests(RENEWAL, 5); // Four attempts take more than four fifths of the time to live.
        rig.clearFaults();
        assertTrue(isHeld.get());
    }

    @Test
    void unknownAcquisitionIsUndoneAndSoRejected() {
        rig.inject(loseResponse().matching(CREATION));
        rig.inject(reject(507, "storage_full").matching(CREATION));
        assertRejected("storage_full", () -> db.lock("lock", LONG_TTL));
        assertNull(stored("lock"));
    }

    @Test
    void acquisitionThatArrivesAfterItsReleaseHasNoEffect() {
        rig.inject(dropRequest().matching(CREATION).always());
        Background<?> acquisition = Background.start(() -> db.lock("lock", LONG_TTL));
        rig.awaitRequests(CREATION, 1);
        db.close();
        assertRejected("closed", acquisition::get);
        assertEquals("key_reused", rig.replay(CREATION));
        assertNull(stored("lock"));
    }

    @Test
    void releaseOutlastsTheTimeoutOfTheCall() {
        HeldLock lock = db.lock("lock", LONG_TTL, timeout(ONE_ATTEMPT));
        rig.inject(dropRequest().matching(RELEASE));
        lock.close();
        assertNull(stored("lock"));
    }

    @Test
    void retryOfAReleaseIsNoLoss() {
        HeldLock lock = db.lock("lock", LONG_TTL);
        rig.inject(loseResponse().matching(RELEASE));
        lock.close();
        assertNull(stored("lock"));
    }

    @Test
    void releaseThatFailsIsNoLossAndLeavesTheKeyToExpire() {
        HeldLock lock = db.lock("lock", LONG_TTL);
        rig.inject(reject(507, "storage_full").matching(RELEASE));
        lock.close();
        assertFalse(lock.isHeld());
        assertNotNull(stored("lock"));
    }
}
