package raftd;

import java.time.Duration;
import java.util.Map;
import java.util.OptionalLong;

/**
 * A key that expires unless its owner renews it: the common part of locks and registrations. It renews and deletes the
 * key only while that has its value. One thread uses it at a time, but any may call {@link #age}.
 */
final class Lease {
    private static final Duration DEFAULT_TTL = Duration.ofSeconds(10);
    private static final Duration MIN_TTL = Duration.ofSeconds(1);

    private final Transport transport;
    private final String key;
    private final Json value;
    private final Duration ttl;
    private final Duration timeout;
    private volatile Stopwatch renewed; // Started when the creation or last renewal that succeeded was sent, or null.
    private long fence; // The version of a lock's key, once acquired; 0 for a registration.
    private boolean created;
    private String unsettled; // The idempotency key of a creation that may still arrive, or null.
    private Stopwatch creationSent; // Started when the idempotency key of the last creation was first sent.
    private Duration undoTimeout; // The timeout of the deletion after an unsettled creation.

    /** Checks the arguments, and sends nothing. */
    Lease(Transport transport, String key, Object value, Options options) {
        this.transport = transport;
        this.key = Arguments.checkKey(key);
        this.value = Json.parse(JsonWriter.encode(value, transport.codec()));
        ttl = chooseTtl(options);
        timeout = options.timeout();
        undoTimeout = transport.timeout();
    }

    /** Returns the time to live of a lease with these options. Throws if it is too short. */
    static Duration chooseTtl(Options options) {
        return options.ttl() == null ? DEFAULT_TTL : Arguments.checkTtl(options.ttl(), MIN_TTL);
    }

    String key() {
        return key;
    }

    Duration ttl() {
        return ttl;
    }

    /** Returns the limit of each request that the owner waits for. */
    Duration timeout() {
        return timeout;
    }

    /** Returns the age at which a renewal is due. */
    Duration renewalInterval() {
        return ttl.dividedBy(3);
    }

    /** Returns the timeout of a renewal's attempts, which is short, so that a frozen node leaves time for others. */
    Duration attemptTimeout() {
        return ttl.dividedBy(6);
    }

    /** Returns the time since the last successful renewal was sent. */
    Duration age() {
        Stopwatch stopwatch = renewed;
        return stopwatch == null ? Durations.FOREVER : stopwatch.elapsed();
    }

    /** Writes the key unless it exists. Returns its version, or empty if it outlasts the call's wait. */
    OptionalLong createIfAbsent(Call call) {
        return create(call, false);
    }

    /** Lets later renewals fail unless the key has this version. */
    void requireFence(long version) {
        fence = version;
    }

    /** Writes the key, whatever it holds. */
    void overwrite(Call call) {
        create(call, true);
    }

    void setUndoTimeout(Duration duration) {
        undoTimeout = duration;
    }

    /** With a wait, repeats an unsettled creation with its idempotency key, so that at most one can still arrive. */
    private OptionalLong create(Call call, boolean overwrites) {
        Map<String, Object> command = Operations.set(key, value, ttl);
        boolean repeats = unsettled != null && call.hasWait();
        String idempotencyKey = repeats ? unsettled : Call.newUniqueId();
        if (!repeats) {
            creationSent = Stopwatch.start();
        }
        try {
            OptionalLong version = overwrites
                    ? OptionalLong.of(call.propose(command, idempotencyKey).index())
                    : Keys.proposeIf(call, command, 0, idempotencyKey);
            unsettled = null;
            if (version.isPresent()) {
                created = true;
                renewed = creationSent;
            }
            return version;
        } catch (RaftdException e) {
            if (!(e instanceof RejectedException)) {
                unsettled = idempotencyKey;
            }
            if (e.code().equals("condition_failed")) {
                return OptionalLong.empty();
            }
            throw e;
        }
    }

    /**
     * Returns whether the key still had the value, and a lock's fence. Sends no idempotency key, so that a retry renews
     * the key again.
     */
    boolean renew(Call call) {
        Stopwatch sent = Stopwatch.start();
        Map<String, Object> command = Operations.ifValue(Operations.touch(key, ttl), value, fence);
        boolean owned = Keys.hasSucceeded(call.withoutQueue().proposeRepeatable(command));
        if (owned) {
            renewed = sent;
        }
        return owned;
    }

    /**
     * Deletes the key, even while the client closes. Returns whether it still had the value. Gives up after the time to
     * live, since the key has expired by then. The timeout of the call that has created it does not apply.
     */
    boolean delete() {
        if (!created && unsettled == null) {
            return false;
        }
        Deadline deadline = Deadline.after(Durations.min(ttl, unsettled == null ? transport.timeout() : undoTimeout));
        if (unsettled != null) {
            // The deletion may overtake the creation. With the same idempotency key, the cluster rejects the later of
            // the two.
            try {
                return deleteUninterruptibly(unsettled, deadline);
            } catch (RaftdException e) {
                if (deadline.hasPassed()) {
                    throw e;
                }
            }
        }
        return deleteUninterruptibly(Call.newUniqueId(), deadline);
    }

    /** Deletes the key after a failure of the caller. If this fails, too, the key expires. */
    void abandon() {
        try {
            delete();
        } catch (RaftdException ignored) {
            // The caller reports the first failure.
        }
    }

    /** An interrupted thread closes any channel that it uses, so this clears the status, and sets it again. */
    private boolean deleteUninterruptibly(String idempotencyKey, Deadline deadline) {
        Map<String, Object> command = Operations.ifValue(Operations.delete(key), value, 0);
        boolean interrupted = Thread.interrupted();
        try {
            while (true) {
                Call call = new Call(transport, transport.cleanupScope(), deadline.remaining())
                        .inQueue(transport.queues().releases())
                        .withAttemptTimeout(Durations.min(attemptTimeout(), Retry.FIRST_ATTEMPT_TIMEOUT));
                try {
                    return Keys.hasSucceeded(call.propose(command, idempotencyKey));
                } catch (RaftdException e) {
                    boolean wasStopped = Thread.interrupted();
                    interrupted |= wasStopped;
                    if (!wasStopped || deadline.hasPassed()) {
                        throw e;
                    }
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
