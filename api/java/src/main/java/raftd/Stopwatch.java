package raftd;

import java.time.Duration;

/**
 * Measures time by two clocks. The monotonic clock stops while the machine is suspended, and the wall clock can be set
 * back.
 *
 * @param startNanos the monotonic clock at the start
 * @param startMillis the wall clock at the start
 */
record Stopwatch(long startNanos, long startMillis) {
    static Stopwatch start() {
        return new Stopwatch(System.nanoTime(), System.currentTimeMillis());
    }

    /** Returns the time since the start, by the clock that has advanced more. */
    Duration elapsed() {
        return Durations.max(
                Duration.ofNanos(System.nanoTime() - startNanos),
                Duration.ofMillis(System.currentTimeMillis() - startMillis));
    }
}
