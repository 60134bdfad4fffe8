package raftd;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;

/**
 * Finds the addresses of one host. Nothing ends the look-up of a name, so it runs in a thread of its own, which all
 * waiting callers share.
 */
final class Resolver {
    private final String host;
    private final Set<Waiter> waiters = new HashSet<>(); // Guarded by this.
    private boolean isLookingUp; // Guarded by this.

    /** A caller that waits for the look-up in progress. */
    private static final class Waiter {
        private final CountDownLatch done = new CountDownLatch(1);
        private volatile List<InetAddress> addresses;
        private volatile Exception error;
    }

    Resolver(String host) {
        this.host = host;
    }

    /** Returns at least one address. Fails as soon as the caller should stop. */
    List<InetAddress> resolve(Scope scope) throws IOException {
        Waiter waiter = addWaiter();
        scope.await(waiter.done, Durations.FOREVER);
        synchronized (this) {
            waiters.remove(waiter);
        }
        if (waiter.error != null) {
            throw new UnknownHostException("cannot resolve the name: " + waiter.error.getMessage());
        }
        if (waiter.addresses == null) {
            throw new InterruptedIOException("the look-up of the name has not ended in time");
        }
        return waiter.addresses;
    }

    private synchronized Waiter addWaiter() {
        if (!isLookingUp) {
            Threads.newDaemon("resolver", this::lookUp).start();
            isLookingUp = true;
        }
        Waiter waiter = new Waiter();
        waiters.add(waiter);
        return waiter;
    }

    private void lookUp() {
        List<InetAddress> addresses = null;
        Exception error = null;
        try {
            addresses = List.of(InetAddress.getAllByName(host));
        } catch (UnknownHostException e) {
            error = e;
        } finally {
            finish(addresses, error);
        }
    }

    private synchronized void finish(List<InetAddress> addresses, Exception error) {
        for (Waiter waiter : waiters) {
            waiter.addresses = addresses;
            waiter.error = error;
            waiter.done.countDown();
        }
        waiters.clear();
        isLookingUp = false;
    }
}
