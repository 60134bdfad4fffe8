package raftd;

import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.function.LongSupplier;

/**
 * Limits the bytes of large writes in progress to what the link carries in about a second. If more shared a slow link,
 * all would time out together, and begin again. The other clients have the same rules.
 *
 * <p>A slow cluster resembles a full link, but sending less does not help there. So a write stops waiting once no
 * attempt has been prompt for a sixth of its timeout.
 *
 * <p>The oldest write may begin an attempt, and so may those that end within the limit.
 */
final class Window {
    /** The size in bytes up to which a write is not limited. */
    static final int LARGE_WRITE = 16 << 10;

    static final int INITIAL_LIMIT = 1 << 20;

    /** Half of a first attempt. A shorter success is prompt. */
    private static final double PROMPT_SECONDS = 1;

    /** Late successes scale the limit towards this, so that attempts become prompt again. */
    private static final double TARGET_SECONDS = 0.75;

    private static final int STALL_DIVISOR = 6; // Divides a call's timeout to give its stall timeout.

    private final LongSupplier nanoClock;
    private final Set<Place> places = new LinkedHashSet<>(); // The oldest first. Guarded by this.
    private double limit = INITIAL_LIMIT; // In bytes. Guarded by this.
    private double demand; // The sum of the places' sizes. Guarded by this.

    /** The end of the last prompt attempt, or the time at which the window ceased to be empty. Guarded by this. */
    private long stallBeganNanos;

    Window(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    /** Returns the last place, for a call with this timeout. The caller must leave it. */
    synchronized Place join(int size, Duration timeout) {
        Place place = new Place(size, timeout.dividedBy(STALL_DIVISOR));
        add(place);
        return place;
    }

    /** Appends a place, unless the window has it. The caller holds the monitor. */
    private void add(Place place) {
        if (places.isEmpty()) {
            limit = Math.max(limit, INITIAL_LIMIT);
            stallBeganNanos = nanoClock.getAsLong();
        }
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
        private final Duration stallTimeout;
        private CountDownLatch waiter; // Null once the limit has admitted the write. Guarded by the window.

        private Place(int size, Duration stallTimeout) {
            this.size = size;
            this.stallTimeout = stallTimeout;
        }

        /** Waits until an attempt may begin. Returns false if the wait ends before. */
        boolean await(Scope scope, Duration timeout) {
            Deadline deadline = Deadline.after(timeout);
            CountDownLatch admission = new CountDownLatch(1);
            synchronized (Window.this) {
                waiter = admission;
                add(this);
                wakeAdmitted();
            }
            while (Durations.isPositive(remainingWait())) {
                if (scope.shouldStop() || deadline.hasPassed()) {
                    return false;
                }
                scope.await(admission, Durations.min(deadline.remaining(), remainingWait()));
            }
            return true;
        }

        /** Returns how long the write waits if no attempt ends meanwhile. */
        private Duration remainingWait() {
            synchronized (Window.this) {
                long stalledNanos = nanoClock.getAsLong() - stallBeganNanos;
                return waiter == null ? Duration.ZERO : stallTimeout.minusNanos(stalledNanos);
            }
        }

        /**
         * Adjusts the limit after an attempt that has just ended. A window of prompt attempts doubles the limit, if
         * writes are waiting.
         */
        void recordAttempt(Duration duration, boolean succeeded) {
            double seconds = duration.toNanos() / 1e9;
            synchronized (Window.this) {
                if (seconds >= PROMPT_SECONDS) {
                    double excess = succeeded ? size * (1 - TARGET_SECONDS / seconds) : size;
                    limit = Math.max(Math.min(limit, demand) - excess, 0);
                } else if (succeeded) {
                    stallBeganNanos = nanoClock.getAsLong();
                    if (demand > limit) {
                        limit += size;
                    }
                } else {
                    leave();
                }
                wakeAdmitted();
            }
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
