package raftd;

import java.time.Duration;

/** Comparisons of durations. */
final class Durations {
    /** A time that never runs out, and the longest that the client handles. */
    static final Duration FOREVER = Duration.ofNanos(Long.MAX_VALUE);

    private Durations() {}

    static Duration min(Duration a, Duration b) {
        return isShorter(a, b) ? a : b;
    }

    static Duration max(Duration a, Duration b) {
        return isShorter(a, b) ? b : a;
    }

    static boolean isShorter(Duration a, Duration b) {
        return a.compareTo(b) < 0;
    }

    static boolean isPositive(Duration duration) {
        return isShorter(Duration.ZERO, duration);
    }
}
