package raftd;

import java.time.Duration;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;

/** Chooses the node, the timeout and the pause for each attempt of one request. */
final class Retry {
    /** The time that a node may work on a request. It doubles with each round of the nodes. */
    static final Duration FIRST_ATTEMPT_TIMEOUT = Duration.ofSeconds(2);

    private static final Duration MAX_ATTEMPT_TIMEOUT = Duration.ofMinutes(1);
    private static final Duration MIN_PAUSE = Duration.ofMillis(20);
    private static final Duration MAX_PAUSE = Duration.ofSeconds(1);
    private static final int MAX_DOUBLINGS = 10; // Exceeds all those limits.

    /** The least time that a response gets after a node's timeout. */
    private static final Duration MIN_GRACE = Duration.ofMillis(100);

    /**
     * The limit of the last fifth of a call, in which no node works on it. A node's rejection then arrives in time, and
     * the outcome is not unknown.
     */
    private static final long MAX_RESERVE_NANOS = Duration.ofMillis(250).toNanos();

    private final Nodes nodes;
    private final Scope scope;
    private final Duration fixedTimeout;
    private final Duration reserve;
    private final Stopwatch stopwatch = Stopwatch.start();
    private final Set<Node> untrusted = new HashSet<>();
    private Deadline deadline;
    private Node node;
    private int generation; // That of the node at the last attempt.
    private int failures;
    private Duration retryAfter = Duration.ZERO; // The longest of this round.
    private Failure cause;

    /**
     * One request to one node.
     *
     * @param timeout how long the node may work on the request
     * @param silence how long the client waits for each part of the response
     * @param deadline the end even of a response that is arriving
     */
    record Attempt(Node node, Duration timeout, Duration silence, Deadline deadline) {
        /** Returns how long the client may wait for the node from now. */
        Duration waitLimit() {
            return Durations.min(silence, deadline.remaining());
        }
    }

    /** Unless it is null, {@code fixedTimeout} is the timeout of each attempt, and the longest pause. */
    Retry(Nodes nodes, Scope scope, Deadline deadline, Duration fixedTimeout) {
        this.nodes = nodes;
        this.scope = scope;
        this.deadline = deadline;
        this.fixedTimeout = fixedTimeout;
        reserve = Duration.ofNanos(Math.min(deadline.remaining().toNanos() / 5, MAX_RESERVE_NANOS));
        node = nodes.current();
    }

    /** Returns a random pause that grows with the number of failures. */
    static Duration choosePause(int failures) {
        long nanos = Durations.min(doubled(MIN_PAUSE, failures), MAX_PAUSE).toNanos();
        return Duration.ofNanos(ThreadLocalRandom.current().nextLong(nanos / 2, nanos + 1));
    }

    private static Duration doubled(Duration duration, int times) {
        return Duration.ofNanos(duration.toNanos() << Math.min(times, MAX_DOUBLINGS));
    }

    /**
     * Returns the next attempt.
     *
     * @throws RejectedException if the time is over, or the caller should stop
     */
    Attempt next() {
        Duration available = deadline.remaining().minus(reserve);
        if (!Durations.isPositive(available)) {
            scope.sleepUntil(deadline);
            throw explainEnd();
        }
        if (scope.shouldStop()) {
            throw explainEnd();
        }
        Duration planned =
                fixedTimeout != null ? fixedTimeout : doubled(FIRST_ATTEMPT_TIMEOUT, failures / nodes.all().size());
        Duration timeout = Durations.min(Durations.min(planned, available), MAX_ATTEMPT_TIMEOUT);
        Duration grace = Durations.max(Duration.ofNanos(timeout.toNanos() / 4), MIN_GRACE);
        generation = node.generation();
        return new Attempt(node, timeout, timeout.plus(grace), deadline);
    }

    /** Returns a longer attempt. Half of the spare time stays for other nodes, in case this one is frozen. */
    Attempt nextWithUploadTime(Duration upload) {
        Attempt usual = next();
        Duration spare = Durations.max(deadline.remaining().minus(reserve).minus(usual.silence()), Duration.ZERO);
        Duration extension = Durations.min(upload, spare.dividedBy(2));
        return new Attempt(node, usual.timeout(), usual.silence().plus(extension), deadline);
    }

    /** Records a failure of the last attempt. Returns true if no other can succeed. */
    boolean isFinal(Failure failure) {
        if (failure.isBadCertificate()) {
            untrusted.add(node);
        }
        return !failure.isTransient() || untrusted.size() == nodes.all().size();
    }

    /**
     * Leaves the node of the last attempt, and pauses.
     *
     * @throws RejectedException if the caller should stop
     */
    void backOff(Failure failure) {
        if (scope.shouldStop()) {
            throw explainEnd();
        }
        // An attempt that the deadline has cut short explains nothing.
        if (cause == null || (failure.rank() >= cause.rank() && (failure.rank() > 0 || !deadline.hasPassed()))) {
            cause = failure;
        }
        // New connections would add to an overload, and a node may well be slower than a very short call.
        boolean wasTooShort = isYoung() && !Durations.isShorter(reserve, deadline.remaining());
        if (!failure.isOverload() && !wasTooShort) {
            node.discard(generation);
        }
        node = nodes.leave(node);
        failures++;
        scope.sleep(Durations.min(planPause(failure), deadline.remaining()));
    }

    private Duration planPause(Failure failure) {
        Duration pause = choosePause(failures);
        retryAfter = Durations.max(retryAfter, failure.retryAfter());
        if (failures % nodes.all().size() == 0) {
            pause = Durations.max(pause, retryAfter);
            retryAfter = Duration.ZERO;
        }
        return fixedTimeout != null ? Durations.min(pause, fixedTimeout) : pause;
    }

    /**
     * Makes later calls start at the next node, unless this one was stopped at once. Otherwise callers that always stop
     * before an attempt times out would never leave a silent node.
     */
    void abandon() {
        if (!isYoung()) {
            nodes.leave(node);
        }
    }

    private boolean isYoung() {
        return Durations.isShorter(stopwatch.elapsed(), MIN_GRACE);
    }

    /** Forgets all failures, because a stream works at the present node. */
    void recordSuccess() {
        failures = 0;
        cause = null;
    }

    Deadline deadline() {
        return deadline;
    }

    void removeDeadline() {
        deadline = Deadline.never();
    }

    /** Returns the failure that best explains why no attempt has succeeded. */
    Optional<Failure> cause() {
        return Optional.ofNullable(cause);
    }

    /** Returns the error of a call that should stop, or has no time left. */
    RejectedException explainEnd() {
        if (scope.shouldStop()) {
            return scope.explainStop();
        }
        if (cause != null) {
            return cause.toUnavailable();
        }
        return new UnavailableException("timeout", 0, "the call has timed out", null);
    }
}
