package raftd;

import java.time.Duration;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CountDownLatch;

/** Admits a number of calls at once, in the order of arrival. Unlike with a semaphore, a scope can end the wait. */
final class CallQueue {
    private final Set<CountDownLatch> waiters = new LinkedHashSet<>(); // Guarded by this.
    private int freePlaces; // Guarded by this.

    CallQueue(int places) {
        freePlaces = places;
    }

    /** Waits for a place. Returns true if the caller got one, which it must then {@link #leave}. */
    boolean enter(Scope scope, Duration timeout) {
        CountDownLatch waiter;
        synchronized (this) {
            if (freePlaces > 0) {
                freePlaces--;
                return true;
            }
            waiter = new CountDownLatch(1);
            waiters.add(waiter);
        }
        scope.await(waiter, timeout);
        synchronized (this) {
            return !waiters.remove(waiter);
        }
    }

    synchronized void leave() {
        if (waiters.isEmpty()) {
            freePlaces++;
            return;
        }
        Iterator<CountDownLatch> oldest = waiters.iterator();
        oldest.next().countDown();
        oldest.remove();
    }
}
