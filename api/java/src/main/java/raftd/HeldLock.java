package raftd;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;

/**
 * A lock from its acquisition to its release. The client renews it in the background. It is safe for concurrent use,
 * and any thread may close it.
 *
 * <pre>{@code
 * try (HeldLock lock = db.lock("locks/report")) {
 *     while (lock.isHeld() && report.hasMore()) {
 *         report.writePart(lock.fence());
 *     }
 * }
 * }</pre>
 *
 * <p>Nothing interrupts the holder when the lock is lost, so it must check {@link #isHeld} or use {@link #lost}. A
 * process can freeze just after a check, so pass the {@link #fence} to the systems that it writes to.
 */
public final class HeldLock implements AutoCloseable {
    /** How long the release waits for the actions that depend on the loss. They are the user's, and may never end. */
    private static final Duration SIGNAL_TIMEOUT = Duration.ofSeconds(1);

    private enum State { HELD, LOST, RELEASED }

    private final Transport transport;
    private final Lease lease;
    private final ClusterView cluster;
    private final long fence;
    private final Scope holding; // Ends when the lock or its owner is closed.
    private final Scope renewing; // Also ends at the loss.
    private final AtomicReference<State> state = new AtomicReference<>(State.HELD);
    private final AtomicBoolean closed = new AtomicBoolean();
    private final CompletableFuture<Void> lost = new CompletableFuture<>();
    private final CountDownLatch holderInformed = new CountDownLatch(1);
    private Thread thread;
    private volatile String lossReason;
    private volatile boolean isKeyMissing; // Whether a renewal has found the key expired or changed.

    private HeldLock(Transport transport, Scope owner, Lease lease, ClusterView cluster, long fence) {
        this.transport = transport;
        this.lease = lease;
        this.cluster = cluster;
        this.fence = fence;
        holding = owner.newChild();
        renewing = holding.newChild();
    }

    /** Keeps a lock that a cluster has just granted, at most until the owner's scope ends. */
    static HeldLock start(Transport transport, Scope owner, Lease lease, ClusterView cluster, long fence) {
        HeldLock lock = new HeldLock(transport, owner, lease, cluster, fence);
        // A renewal's own timeout stands still while the machine is suspended.
        transport.watchdog().repeat(Scope.POLL_INTERVAL, lock.renewing, lock::isHeld);
        // This comes last, so that no error leaves a lock renewed that nobody holds.
        lock.thread = transport.tasks().startWithRestarts("lock", lock.holding, lock::run);
        return lock;
    }

    /**
     * Returns the fencing token.
     *
     * @return the version of the lock's key, which is higher for each later holder
     */
    public long fence() {
        return fence;
    }

    /**
     * Returns whether the caller can still rely on the lock. It reads the clocks, so it is right even in a process that
     * has just thawed, or on a machine that was suspended.
     *
     * @return false from the loss or the release on
     */
    public boolean isHeld() {
        if (holding.isCanceled() || isClusterReplaced() || !Durations.isPositive(timeLeft())) {
            stop(State.LOST);
        }
        return state.get() == State.HELD;
    }

    /**
     * Returns a stage that completes when the lock is lost, or the client is closed before the release. Its dependent
     * actions may close the lock or the client. They run one after another, so attach one that blocks with {@code
     * thenRunAsync}. The lock retains each action, so poll {@link #isHeld} rather than this stage.
     *
     * @return the stage, which never completes if the lock was held until {@link #close}
     */
    public CompletionStage<Void> lost() {
        return lost.minimalCompletionStage();
    }

    /**
     * Releases the lock, even if the thread is interrupted. If an outage prevents that, the key remains until it
     * expires. A second call throws nothing.
     *
     * @throws LockLostException if the lock was lost before; its message has the reason
     */
    @Override
    public void close() {
        if (isHeld()) {
            stop(State.RELEASED);
        }
        holderInformed.countDown();
        holding.cancel();
        Threads.joinUninterruptibly(thread);
        if (closed.compareAndSet(false, true) && lossReason != null) {
            throw new LockLostException(lease.key(), lossReason);
        }
    }

    /**
     * Waits until the lock is no longer held. If its key may still keep others out, also waits for the margin, which
     * protects work that has begun just before.
     */
    void awaitEnd() {
        renewing.sleep(Durations.FOREVER);
        if (!isKeyMissing && !isClusterReplaced()) {
            holding.sleep(Durations.min(margin(), lease.ttl().minus(lease.age())));
        }
    }

    /** Ends the renewals. The first caller decides the state. */
    private void stop(State end) {
        state.compareAndSet(State.HELD, end);
        renewing.cancel();
    }

    /** Returns how long the lock can be relied on without another renewal. */
    private Duration timeLeft() {
        return lease.ttl().minus(margin()).minus(lease.age());
    }

    /** Returns the time that a holder has to stop its work, between a loss and the start of the next holder. */
    private Duration margin() {
        return lease.ttl().dividedBy(5);
    }

    private boolean isClusterReplaced() {
        return transport.cluster() != cluster;
    }

    private void run() {
        String reason = "the thread that renews it has failed";
        try {
            reason = keepRenewing();
        } finally {
            stop(State.LOST);
            if (state.get() == State.LOST) {
                signalLoss(reason);
            }
        }
        // After a loss the holder may still be at work, and the rest of the time to live protects that.
        holding.sleep(Durations.FOREVER);
        if (state.get() == State.LOST) {
            transport.cleanupScope().await(holderInformed, SIGNAL_TIMEOUT);
        }
        release();
    }

    /** Renews the lock until it is lost or released. Returns the reason in case of a loss. */
    private String keepRenewing() {
        Call call = null;
        try {
            while (renewing.sleepUntil(Deadline.after(lease.renewalInterval().minus(lease.age())))) {
                call = new Call(transport, renewing, timeLeft()).inCluster(cluster);
                if (!lease.renew(call.withAttemptTimeout(lease.attemptTimeout()))) {
                    isKeyMissing = true;
                    return explainMissingKey();
                }
                call = null;
            }
        } catch (RaftdException e) {
            if (!(e instanceof UnavailableException) && !renewing.isCanceled() && !isClusterReplaced()) {
                return "its renewal has failed: " + e.getMessage();
            }
        }
        if (isClusterReplaced()) {
            return explainMissingKey();
        }
        if (holding.isCanceled() && Durations.isPositive(timeLeft())) {
            return "the client was closed";
        }
        return "it was not renewed in time" + (call == null ? "" : call.cause().map(cause -> ": " + cause).orElse(""));
    }

    private String explainMissingKey() {
        return isClusterReplaced()
                ? "another cluster has replaced the one that granted it"
                : "its key has expired, or another client has changed it";
    }

    private void release() {
        boolean wasTakenAway;
        try {
            // If the key cannot have expired yet, another client has changed it.
            wasTakenAway = !lease.delete() && Durations.isShorter(lease.age(), lease.ttl());
        } catch (RaftdException e) {
            wasTakenAway = false;
        }
        if (lossReason == null && (wasTakenAway || isClusterReplaced())) {
            signalLoss(explainMissingKey());
        }
    }

    /** Completes the stage in a new thread, since its dependent actions may wait for this one. */
    private void signalLoss(String reason) {
        if (lossReason == null) { // A restarted thread signals again, but no longer knows the reason.
            lossReason = reason;
        }
        Threads.newDaemon("lock-lost", () -> {
            lost.complete(null);
            holderInformed.countDown();
        }).start();
    }
}
