package raftd;

import java.time.Duration;

/** The end of the time that something may take. A suspension counts, since an idempotency key may expire in it. */
record Deadline(Stopwatch stopwatch, Duration timeout) {
    static Deadline after(Duration timeout) {
        return new Deadline(Stopwatch.start(), timeout);
    }

    static Deadline never() {
        return after(Durations.FOREVER);
    }

    /** Returns the time that is left, which is negative after the deadline. */
    Duration remaining() {
        return timeout.minus(stopwatch.elapsed());
    }

    boolean hasPassed() {
        return !Durations.isPositive(remaining());
    }
}
