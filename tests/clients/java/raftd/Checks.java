package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.function.Executable;

/** Assertions and waits for the tests of the public interface. */
final class Checks {
    /** The time after which a condition that must come true has failed. */
    static final Duration WAIT_LIMIT = Duration.ofSeconds(60);

    private Checks() {}

    /** Polls until a condition holds. */
    static void await(String what, BooleanSupplier condition) {
        awaitWithin(WAIT_LIMIT, what, condition);
    }

    /** Counts at most a second for each poll, so that a stall of the machine does not use up the limit. */
    static void awaitWithin(Duration limit, String what, BooleanSupplier condition) {
        for (long left = limit.toMillis(); left > 0;) {
            long start = System.nanoTime();
            if (condition.getAsBoolean()) {
                return;
            }
            // A costly condition gets a longer pause, or its polls would starve what it waits for.
            long cost = Math.min(TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start), 500);
            long pause = Math.max(cost, 20);
            sleep(Duration.ofMillis(pause));
            left -= cost + pause;
        }
        fail("still waiting for " + what);
    }

    static void sleep(Duration duration) {
        try {
            Thread.sleep(duration.toMillis());
        } catch (InterruptedException e) {
            throw new AssertionError("interrupted", e);
        }
    }

    /** Returns the exception of a call, which must have exactly this class, since that shows the outcome. */
    static <E extends RaftdException> E assertFails(Class<E> type, String code, Executable call) {
        E exception = assertThrowsExactly(type, call);
        assertEquals(code, exception.code(), exception::toString);
        return exception;
    }

    static RejectedException assertRejected(String code, Executable call) {
        return assertFails(RejectedException.class, code, call);
    }

    static UnknownOutcomeException assertUnknown(String code, Executable call) {
        return assertFails(UnknownOutcomeException.class, code, call);
    }

    static void assertConflict(Executable call) {
        assertFails(ConflictException.class, "condition_failed", call);
    }

    /** Closes a lock, which must report its loss with a reason. */
    static void assertLost(String reason, HeldLock lock) {
        assertContains(reason, assertFails(LockLostException.class, "lock_lost", lock::close).getMessage());
    }

    static void assertContains(String part, String text) {
        assertTrue(text.contains(part), () -> "expected <" + part + "> in <" + text + ">");
    }
}
