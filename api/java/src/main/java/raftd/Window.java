package raftd;

import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CountDownLatch;

/**
 * Limits the bytes of large writes in progress to what the link carries in about a second. If more shared a slow link,
 * all would time out together, and begin again. The other clients have the same rules.
 *
 * <p>A late response resembles a full link until more is sent. So as long as a higher limit makes no attempt slower
 * than the shortest recent one, the limit rises on trial. If an attempt then fails, the limit falls back, and trials
 * pause.
 *
 * <p>The oldest write may begin an attempt, and so may those that end within the limit.
 */
final class Window {
    /** The size in bytes up to which a write is not limited. */
    static final int LARGE_WRITE = 16 << 10;

    static final int INITIAL_LIMIT = 1 << 20;

    private static final double TARGET_SECONDS = 1; // Half of a first attempt.
    private static final double FIRST_SILENCE_SECONDS = 2.5; // After this, the client abandons a first attempt.
    private static final double TOLERANCE_SECONDS = 0.25; // An attempt so much longer than the shortest is no slower.
    private static final double SHORTEST_LIFETIME_SECONDS = 5; // How long an attempt is recent.
    private static final double TRIAL_PAUSE_SECONDS = 60;

    private final Set<Place> places = new LinkedHashSet<>(); // The oldest first. Guarded by this.
    private double limit = INITIAL_LIMIT; // In bytes. Guarded by this.
    private double demand; // The sum of the places' sizes. Guarded by this.

    // These are also guarded by this. Their times are in seconds.
    private double shortest; // The duration of the shortest recent success.
    private double shortestEnded = Double.NEGATIVE_INFINITY;
    private boolean isOnTrial;
    private double fallback; // The limit before the trial.
    private double trialFailed = Double.NEGATIVE_INFINITY;

    /** Returns the last place, which the caller must leave. */
    synchronized Place join(int size) {
        Place place = new Place(size);
        add(place);
        return place;
    }

    /** Appends a place, unless the window has it. The caller holds the monitor. */
    private void add(Place place) {
        if (places.add(place)) {
            demand += place.size;
        }
    }

    /** Ends the wait of the writes that may begin. The caller holds the monitor. */
    private void wakeAdmitted() {
        double start = 0;
        for (Place place : places) {
            if (start > 0 && start + place.size > limit) {
                return;
            }
            if (place.waiter != null) {
                place.waiter.countDown();
                place.waiter = null;
            }
            start += place.size;
        }
    }

    /**
     * The place of one write, which keeps it between its attempts. After a quick failure, which the link has not
     * caused, the write gives it up, so that its retries hold up no other.
     */
    final class Place {
        private final double size;
        private CountDownLatch waiter; // Null unless the write waits. Guarded by the window.

        private Place(int size) {
            this.size = size;
        }

        /** Waits until an attempt may begin. Returns false if the wait ends before. */
        boolean await(Scope scope, Duration timeout) {
            CountDownLatch admission = new CountDownLatch(1);
            synchronized (Window.this) {
                waiter = admission;
                add(this);
                wakeAdmitted();
            }
            scope.await(admission, timeout);
            synchronized (Window.this) {
                return waiter == null;
            }
        }

        /** Adjusts the limit after an attempt between these readings of {@link System#nanoTime}. */
        void recordAttempt(long beganNanos, long endedNanos, boolean succeeded) {
            double seconds = (endedNanos - beganNanos) / 1e9;
            double now = endedNanos / 1e9;
            synchronized (Window.this) {
                if (succeeded) {
                    recordSuccess(seconds, now);
                } else if (seconds < TARGET_SECONDS) {
                    leave();
                } else {
                    recordSlowFailure(seconds, now);
                }
                wakeAdmitted();
            }
        }

        /**
         * Only failures lead below the initial limit. From there it recovers as long as writes take less than a whole
         * first attempt. If only retries last long enough for a response, doubling would be too slow. So that
         * trial admits all writes at once. The caller holds the window's monitor.
         */
        private void recordSuccess(double seconds, double now) {
            if (seconds < shortest || now - shortestEnded > SHORTEST_LIFETIME_SECONDS) {
                shortest = seconds;
                shortestEnded = now;
            }
            boolean isRecovering = limit < INITIAL_LIMIT;
            boolean isLate = seconds >= (isRecovering ? FIRST_SILENCE_SECONDS : TARGET_SECONDS / 2);
            boolean isNoSlower = seconds < shortest + TOLERANCE_SECONDS;
            if (isLate && isNoSlower && demand > limit && now - trialFailed > TRIAL_PAUSE_SECONDS) {
                if (!isOnTrial) {
                    isOnTrial = true;
                    fallback = limit;
                }
                limit = isRecovering ? demand : limit + size;
            } else if (isRecovering) {
                limit += Math.max(computeGrowth(seconds, 2 * TARGET_SECONDS), 0);
            } else if (seconds >= TARGET_SECONDS || demand > limit) {
                limit = Math.max(limit + computeGrowth(seconds, TARGET_SECONDS), INITIAL_LIMIT);
            }
        }

        /**
         * Ignores an attempt that was too short for any response, and the other attempts of a trial that has failed.
         * The caller holds the window's monitor.
         */
        private void recordSlowFailure(double seconds, double now) {
            if (seconds < shortest || now - seconds < trialFailed) {
                return;
            }
            shortest = 0;
            shortestEnded = Double.NEGATIVE_INFINITY;
            if (isOnTrial) {
                limit = Math.min(limit, fallback);
                isOnTrial = false;
                trialFailed = now;
            } else {
                limit = Math.max(Math.min(limit, demand) - size, 0);
            }
        }

        /**
         * Returns the bytes that an attempt adds to the limit. A window of such attempts scales it towards the target
         * duration, but at most doubles it.
         */
        private double computeGrowth(double seconds, double targetSeconds) {
            return size * (targetSeconds / Math.max(seconds, targetSeconds / 2) - 1);
        }

        void leave() {
            synchronized (Window.this) {
                if (places.remove(this)) {
                    demand -= size;
                }
                wakeAdmitted();
            }
        }
    }
}
