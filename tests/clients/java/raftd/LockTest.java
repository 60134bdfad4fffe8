package raftd;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Fault.dropRequest;
import static raftd.Option.timeout;
import static raftd.Option.ttl;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import org.junit.jupiter.api.Test;

/** What only Java's locks have. tests/clients/networks has the scenarios of all clients. */
final class LockTest extends ClientTestCase {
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
    void waitMayBeLongerThanNanosecondsCanCount() {
        direct.put("lock", "crashed", ttl(Duration.ofSeconds(1)));
        assertTrue(db.tryLock("lock", ChronoUnit.FOREVER.getDuration()).isPresent());
    }

    @Test
    void releaseOutlastsTheTimeoutOfTheCall() {
        HeldLock lock = db.lock("lock", LONG_TTL, timeout(ONE_ATTEMPT));
        rig.inject(dropRequest().matching(RELEASE));
        lock.close();
        assertNull(stored("lock"));
    }
}
