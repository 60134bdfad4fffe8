package raftd;

import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CountDownLatch;

/**
 * Limits the bytes of large writes in flight. If more shared a slow link, all would time out together, and begin again.
 * The other clients have the same rules.
 */
final class Window {
    /** The size in bytes up to which a write is not limited. */
    static final int LARGE_WRITE = 16 << 10;

    private static final int SIZE = 2 << 20;

    /** A rate in bytes a second. An attempt gets the time that such a link needs for the writes in flight. */
    private static final int SLOW_LINK = 250_000;

    private final Set<Place> places = new LinkedHashSet<>(); // In the order of arrival. Guarded by this.

    /** Returns a place, which the caller must leave. */
    Place newPlace(int size) {
        return new Place(Math.min(size, SIZE / 2)); // So any write fits, and none fills the window.
    }

    /** Ends the wait of the writes that fit. The caller holds the monitor. */
    private void admit() {
        int load = 0;
        for (Place place : places) {
            load += place.size;
            if (load > SIZE) {
                return;
            }
            if (place.load == 0) {
                place.load = load;
                place.admission.countDown();
            }
        }
    }

    /** The place of one large write. */
    final class Place {
        private final int size;
        private CountDownLatch admission;
        private volatile int load; // The bytes in flight at the admission, or 0 before it.

        private Place(int size) {
            this.size = size;
        }

        /**
         * Returns true once an attempt may begin, and false if the wait ends before. Each attempt joins the end of the
         * queue, so that other writes pass one that keeps failing.
         */
        boolean await(Scope scope, Duration timeout) {
            synchronized (Window.this) {
                places.remove(this);
                load = 0;
                admission = new CountDownLatch(1);
                places.add(this);
                admit();
            }
            scope.await(admission, timeout);
            return load > 0;
        }

        Duration uploadTime() {
            return Duration.ofMillis(load * 1000L / SLOW_LINK);
        }

        void leave() {
            synchronized (Window.this) {
                places.remove(this);
                admit();
            }
        }
    }
}
