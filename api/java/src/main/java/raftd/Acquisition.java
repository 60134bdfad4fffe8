package raftd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.Future;

/** The wait for a lock. */
final class Acquisition {
    private static final String HOST = findHostName();

    private final Transport transport;
    private final Scope scope;
    private final Lease lease;
    private final Deadline deadline;
    private ClusterView cluster; // The one that has granted the lock.
    private long fence;

    /** Checks the arguments, and sends nothing. The scope ends the wait, and later the lock. */
    Acquisition(Transport transport, Scope scope, String name, Duration wait, Options options) {
        this.transport = transport;
        this.scope = scope;
        lease = new Lease(transport, name, newHolder(), options);
        deadline = Deadline.after(wait);
    }

    /** Returns a unique value for the key of a lock, as raftctl writes it. */
    private static Map<String, Object> newHolder() {
        Map<String, Object> holder = new LinkedHashMap<>();
        holder.put("host", HOST);
        holder.put("pid", ProcessHandle.current().pid());
        holder.put("id", Call.newUniqueId());
        return holder;
    }

    /** Returns a name that helps people to find the holder. {@code InetAddress} would wait for a name server. */
    private static String findHostName() {
        try (InputStream in = new FileInputStream("/proc/sys/kernel/hostname")) {
            return new String(in.readAllBytes(), UTF_8).strip();
        } catch (IOException e) {
            return Objects.toString(System.getenv("HOSTNAME"), Objects.toString(System.getenv("COMPUTERNAME"), ""));
        }
    }

    /**
     * Returns the lock, or empty if the wait is over. Of the waiters in one client, only the first watches the key, so
     * that a release does not wake them all.
     *
     * @param onWait runs each time that the caller begins to wait for another holder
     * @throws RejectedException after any failure; it tries to delete a key that it may have written
     */
    Optional<HeldLock> run(Turns turns, Runnable onWait) {
        return transport.tasks().run(() -> {
            HeldLock lock = null;
            try {
                if (tryOnce()
                        || turns.runInTurn(lease.key(), scope, deadline.remaining(), () -> tryAfterReleases(onWait))) {
                    lock = HeldLock.start(transport, scope, lease, cluster, fence);
                }
                return Optional.ofNullable(lock);
            } catch (UnknownOutcomeException e) {
                throw e.asRejection();
            } catch (ResultOmittedException e) {
                throw new RejectedException(e.code(), 0, "the result of the acquisition was not kept", null);
            } finally {
                if (lock == null) {
                    lease.abandon();
                }
            }
        });
    }

    private boolean tryAfterReleases(Runnable onWait) {
        while (awaitRelease(onWait)) {
            if (tryOnce()) {
                return true;
            }
        }
        return false;
    }

    /**
     * Creates the key, and renews it until it is fresh. The response to a retry reports success even if the key has
     * expired since.
     */
    private boolean tryOnce() {
        cluster = transport.cluster();
        OptionalLong version = lease.createIfAbsent(newCall().inCluster(cluster));
        if (version.isEmpty()) {
            return false;
        }
        fence = version.getAsLong();
        lease.requireFence(fence);
        Call renewals = newCall().inCluster(cluster);
        // With a long time to live, the first renewal has the attempts of any other call. A frozen node would otherwise
        // use up the caller's timeout.
        if (!Durations.isShorter(Retry.FIRST_ATTEMPT_TIMEOUT, lease.attemptTimeout())) {
            renewals.withAttemptTimeout(lease.attemptTimeout());
        }
        while (lease.renew(renewals)) {
            if (Durations.isShorter(lease.age(), lease.renewalInterval())) {
                return true;
            }
            renewals.withAttemptTimeout(lease.attemptTimeout());
        }
        return false;
    }

    /** Waits until the key is absent, or has another holder than at first. Returns false if the wait is over. */
    private boolean awaitRelease(Runnable onWait) {
        Optional<Keys.Found> holder = Keys.read(newCall(), lease.key(), false);
        if (holder.isPresent() && !holder.get().expires()) {
            String detail = "the key " + JsonWriter.quote(lease.key()) + " never expires, so it is not a lock";
            throw new RejectedException("not_a_lock", 0, detail + "; choose another name", null);
        }
        if (holder.isPresent() && !deadline.hasPassed()) {
            onWait.run();
            return awaitChange(holder.get().entry().modified());
        }
        return !deadline.hasPassed();
    }

    /**
     * Waits until the key no longer has a version. Returns false if the wait is over. A stream begins with the present
     * state, so it misses no release.
     */
    private boolean awaitChange(long version) {
        Scope waiting = scope.newChild();
        Future<?> timeout = transport.watchdog().cancelAfter(deadline.remaining(), waiting);
        Subscription<Event> events =
                new Subscription<>(transport, waiting, new KeyTopic(lease.key(), false), lease.timeout());
        try {
            boolean unchanged = false;
            while (true) {
                Event event = events.next();
                events.removeDeadline();
                if (!(event instanceof Event.Synced)) {
                    unchanged = event instanceof Event.Put put && put.entry().modified() == version;
                } else if (!unchanged) {
                    return true;
                }
            }
        } catch (RejectedException e) {
            if (scope.shouldStop()) {
                throw scope.explainStop();
            }
            if (waiting.isCanceled()) {
                return false;
            }
            throw e;
        } finally {
            timeout.cancel(false);
            waiting.cancel();
        }
    }

    private Call newCall() {
        return new Call(transport, scope, lease.timeout());
    }
}
