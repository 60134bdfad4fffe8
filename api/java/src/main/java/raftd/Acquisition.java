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

/**
 * The wait for a lock. It waits in rounds, and keeps its place at the leader from one to the next. Only the first fails
 * in an outage, and none keeps other calls waiting.
 */
final class Acquisition {
    /** The number of a client's waiters for one lock that wait at the cluster. Each has a connection. */
    static final int MAX_WAITERS = 4;

    private static final Duration FIRST_ROUND = Duration.ofMillis(250); // It fits into the grace of an attempt.
    private static final Duration MAX_ROUND = Duration.ofMillis(2500); // A frozen node is noticed after a round.
    private static final Duration ROUND_PAUSE = Duration.ofMillis(50); // It follows a round that has ended early.
    private static final String HOST = findHostName();

    private final Transport transport;
    private final Scope scope;
    private final Lease lease;
    private final Deadline deadline;
    private ClusterView cluster; // The one that has granted the lock.
    private long fence;
    private boolean isChecked; // Whether a read has found that the key is a lock.
    private RaftdException outage; // The error of the last round, or null.
    private Duration pause = ROUND_PAUSE; // It doubles with each consecutive round that ends early.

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
     * Returns the lock, or empty if the wait is over.
     *
     * @param log gets the outcome of each round
     * @throws RejectedException after any failure; it tries to delete a key that it may have written
     */
    Optional<HeldLock> run(Turns turns, OutageLog log) {
        return transport.tasks().run(() -> {
            HeldLock lock = null;
            try {
                if (turns.runInTurn("", scope, Duration.ZERO, this::waitFirstRound)
                        || turns.runInTurn(lease.key(), scope, deadline.remaining(), inTurn -> waitInRounds(log))) {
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

    /** Only tries if the client has many first rounds. */
    private boolean waitFirstRound(boolean mayWait) {
        Call call = newCall(lease.timeout());
        Duration wait = Durations.min(deadline.remaining(), Durations.min(lease.timeout().dividedBy(4), FIRST_ROUND));
        return confirm(mayWait ? create(call.withoutQueue(), wait) : create(call, Duration.ZERO));
    }

    /** A round is shorter than the renewal interval, so the new key needs no renewal. */
    private boolean waitInRounds(OutageLog log) {
        Duration round = Durations.min(lease.ttl().dividedBy(4), MAX_ROUND);
        while (!deadline.hasPassed()) {
            if (confirm(waitRound(Durations.min(round, deadline.remaining()), log))) {
                return true;
            }
        }
        if (outage != null) {
            throw outage;
        }
        if (!isChecked) {
            checkKey(newCall(lease.timeout()));
        }
        return false;
    }

    /** Returns the fence if the waiter's turn has come. An outage only ends the round. */
    private OptionalLong waitRound(Duration wait, OutageLog log) {
        Deadline end = Deadline.after(wait);
        Duration timeout = wait.plus(Retry.FIRST_ATTEMPT_TIMEOUT);
        lease.setUndoTimeout(Retry.FIRST_ATTEMPT_TIMEOUT); // A wait ends quickly, even in an outage.
        outage = null;
        try {
            if (!isChecked) { // Only once, since the waiter can be passed over meanwhile.
                checkKey(newCall(Retry.FIRST_ATTEMPT_TIMEOUT).withoutQueue());
            }
            OptionalLong version = create(newCall(timeout).withoutQueue().withAttemptTimeout(timeout), wait);
            if (version.isPresent()) {
                return version;
            }
            log.recordSuccess();
        } catch (RaftdException e) {
            if (scope.shouldStop()) {
                throw scope.explainStop();
            }
            boolean isOutage = e instanceof UnavailableException || e instanceof UnknownOutcomeException;
            if (!isOutage && !e.code().equals("wrong_cluster")) {
                throw e;
            }
            outage = e;
            log.recordFailure(e.getMessage());
        }
        Duration left = end.remaining();
        scope.sleep(Durations.min(left, pause));
        pause = Durations.isPositive(left) ? Durations.min(pause.multipliedBy(2), MAX_ROUND) : ROUND_PAUSE;
        return OptionalLong.empty();
    }

    private OptionalLong create(Call call, Duration wait) {
        cluster = transport.cluster();
        return lease.createIfAbsent(call.inCluster(cluster).withWait(wait));
    }

    /**
     * Returns whether a creation has acquired the lock. Renews an old key, because a retry reports success even if the
     * key has expired since.
     */
    private boolean confirm(OptionalLong version) {
        if (version.isEmpty()) {
            return false;
        }
        fence = version.getAsLong();
        lease.requireFence(fence);
        Call renewals = newCall(lease.timeout()).inCluster(cluster);
        while (!Durations.isShorter(lease.age(), lease.renewalInterval())) {
            if (!lease.renew(renewals)) {
                return false;
            }
        }
        return true;
    }

    /** Throws if the key is not a lock. */
    private void checkKey(Call call) {
        if (Keys.read(call, lease.key(), false).filter(found -> !found.expires()).isPresent()) {
            String detail = "the key " + JsonWriter.quote(lease.key()) + " never expires, so it is not a lock";
            throw new RejectedException("not_a_lock", 0, detail + "; choose another name", null);
        }
        isChecked = true;
    }

    private Call newCall(Duration timeout) {
        return new Call(transport, scope, timeout);
    }
}
