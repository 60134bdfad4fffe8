package raftd;

import java.util.concurrent.atomic.AtomicReference;

/**
 * A key that lives as long as its process. The client renews it in the background, until the registration or the client
 * is closed.
 *
 * <p>If the key expires, as in a long outage, the registration creates it again. It leaves the key alone while that has
 * another value.
 */
public final class Registration implements AutoCloseable {
    private final Transport transport;
    private final Lease lease;
    private final Scope scope;
    private final OutageLog log;
    private final AtomicReference<RaftdException> deletionError = new AtomicReference<>();
    private Thread thread;

    private Registration(Transport transport, Lease lease) {
        this.transport = transport;
        this.lease = lease;
        scope = transport.scope().newChild();
        log = new OutageLog("the registration of " + JsonWriter.quote(lease.key()), lease.ttl());
    }

    /** Writes the key in the caller's thread, and returns a registration that renews it in its own. */
    static Registration start(Transport transport, Lease lease) {
        return transport.tasks().run(() -> {
            try {
                lease.overwrite(new Call(transport, transport.scope(), lease.timeout()));
            } catch (RaftdException e) {
                lease.abandon();
                throw e;
            }
            Registration registration = new Registration(transport, lease);
            registration.thread =
                    transport.tasks().startWithRestarts("registration", registration.scope, registration::run);
            return registration;
        });
    }

    /**
     * Stops the renewals, and deletes the key unless it has another value by now. It does so even if the thread is
     * interrupted. A second call throws nothing.
     *
     * @throws RaftdException if the deletion has failed; the key then expires
     */
    @Override
    public void close() {
        scope.cancel();
        Threads.joinUninterruptibly(thread);
        RaftdException error = deletionError.getAndSet(null);
        if (error != null) {
            throw error;
        }
    }

    private void run() {
        while (scope.sleepUntil(Deadline.after(lease.renewalInterval()))) {
            renew();
        }
        try {
            lease.delete();
        } catch (RaftdException e) {
            deletionError.set(e);
        }
    }

    /** Throws nothing, because even a rejection may pass, as after a restore or with a full disk. */
    private void renew() {
        try {
            if (!lease.renew(new Call(transport, scope, lease.ttl()).withAttemptTimeout(lease.attemptTimeout()))) {
                lease.createIfAbsent(new Call(transport, scope, transport.timeout()).withoutQueue());
            }
            log.recordSuccess();
        } catch (RaftdException e) {
            if (!scope.isCanceled()) {
                log.recordFailure(e.getMessage());
            }
        }
    }
}
