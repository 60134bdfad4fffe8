package raftd;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import org.junit.jupiter.api.Test;

/** A deadline passes by whichever clock has advanced more. */
class DeadlineTest {
    private static final Duration HOUR = Duration.ofHours(1);
    private static final Duration DAY = Duration.ofDays(1);

    @Test
    void suspensionCounts() {
        assertTrue(new Deadline(startedBefore(Duration.ZERO, DAY), HOUR).hasPassed());
    }

    @Test
    void wallClockThatIsSetBackGainsNoTime() {
        assertTrue(new Deadline(startedBefore(DAY, DAY.negated()), HOUR).hasPassed());
    }

    @Test
    void clocksDoNotAddUp() {
        assertFalse(new Deadline(startedBefore(DAY, DAY), DAY.plus(HOUR)).hasPassed());
    }

    private static Stopwatch startedBefore(Duration monotonic, Duration wall) {
        return new Stopwatch(System.nanoTime() - monotonic.toNanos(), System.currentTimeMillis() - wall.toMillis());
    }
}
