package raftd;

import java.time.Duration;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import raftd.Failure.Outcome;
import raftd.Retry.Attempt;

/** Sends commands and queries until they succeed or a deadline passes, and decides the outcome of a write. */
final class Call {
    private static final Json NULL = Json.parse("null");

    private final Transport transport;
    private final Scope scope;
    private final Deadline deadline;
    private ClusterView cluster;
    private CallQueue queue; // Null if the call waits for no other.
    private Duration attemptTimeout; // If null, it grows with each round of the nodes.
    private Duration wait; // How long the leader lets a write wait for its condition, or null.
    private Retry retry; // That of the last request.

    /**
     * The response to a successful command or query.
     *
     * @param value the result, or null if the cluster has not kept it
     */
    record Response(long index, Json value) {
        /** Returns the result, or throws {@link ResultOmittedException}. */
        Json result() {
            if (value == null) {
                throw new ResultOmittedException("result_omitted",
                        "the command was applied at index " + index + ", but its result was not kept");
            }
            return value;
        }

        Result toResult() {
            return new Result(result().detach(), index);
        }
    }

    /** Starts a call, which may take {@code timeout} from now. */
    Call(Transport transport, Scope scope, Duration timeout) {
        this.transport = transport;
        this.scope = scope;
        this.deadline = Deadline.after(timeout);
        this.cluster = transport.cluster();
        this.queue = transport.queues().calls();
    }

    /** Returns a text that no other client will ever choose. */
    static String newUniqueId() {
        return UUID.randomUUID().toString();
    }

    /**
     * Replaces the cluster, which is by default the present one. All attempts go to the same cluster, because another
     * would have neither the idempotency key nor the state that an earlier request has read.
     */
    Call inCluster(ClusterView expected) {
        cluster = expected;
        return this;
    }

    Call inQueue(CallQueue replacement) {
        queue = replacement;
        return this;
    }

    Call withoutQueue() {
        return inQueue(null);
    }

    Call withAttemptTimeout(Duration timeout) {
        attemptTimeout = timeout;
        return this;
    }

    Call withWait(Duration duration) {
        wait = duration;
        return this;
    }

    boolean hasWait() {
        return wait != null;
    }

    /** Applies a command once. */
    Response propose(Object command, String idempotencyKey) {
        Request request = Request.propose(JsonWriter.encode(command, transport.codec()), idempotencyKey, wait);
        boolean isLarge = queue == transport.queues().calls() && request.bodySize() > Window.LARGE_WRITE;
        return isLarge ? sendLarge(request) : send(request, queue);
    }

    /** Applies a command at least once, since each retry applies it again. No error shows whether it took effect. */
    Response proposeRepeatable(Object command) {
        return propose(command, null);
    }

    Response query(Object query, boolean stale) {
        return read(Request.query(JsonWriter.encode(query, transport.codec()), stale), stale);
    }

    /** Reads a whole list. The result is the array of its entries. */
    Response list(String prefix, boolean stale) {
        return read(Request.list(prefix, stale), stale);
    }

    private Response read(Request request, boolean stale) {
        return send(request, stale ? transport.queues().staleReads() : queue);
    }

    /** Returns the failure that best explains why the last request has not succeeded. */
    Optional<Failure> cause() {
        return Optional.ofNullable(retry).flatMap(Retry::cause);
    }

    private Response send(Request request, CallQueue chosenQueue) {
        if (chosenQueue == null) {
            return repeat(request, null);
        }
        if (!chosenQueue.enter(scope, deadline.remaining())) {
            throw explainEndInQueue();
        }
        try {
            return repeat(request, null);
        } finally {
            chosenQueue.leave();
        }
    }

    private Response sendLarge(Request request) {
        Window.Place place = transport.window().newPlace(request.bodySize());
        try {
            if (!place.await(scope, deadline.remaining())) {
                throw explainEndInQueue();
            }
            return repeat(request, place);
        } finally {
            place.leave();
        }
    }

    private RejectedException explainEndInQueue() {
        if (scope.shouldStop()) {
            return scope.explainStop();
        }
        return new UnavailableException("timeout", 0, "the call has timed out behind other calls of this client", null);
    }

    /** Makes attempts until one succeeds. Only a large write has a place. */
    private Response repeat(Request request, Window.Place place) {
        retry = new Retry(transport.nodes(), scope, deadline, attemptTimeout);
        // After an attempt that may have applied a write, only a success or a recorded rejection settles the outcome.
        boolean unknown = false;
        // The request may have been slow, or this process cut off. So streams move only once an attempt succeeds.
        Set<Exchange> suspectStreams = new HashSet<>();
        try {
            while (true) {
                Attempt attempt = place == null ? retry.next() : retry.nextWithUploadTime(place.uploadTime());
                Stopwatch stopwatch = Stopwatch.start();
                try {
                    Response response = exchange(request, attempt);
                    suspectStreams.forEach(Exchange::abort);
                    return response;
                } catch (Failure failure) {
                    if (failure.outcome() != Outcome.REJECTED) {
                        unknown = failure.outcome() == Outcome.UNKNOWN;
                    }
                    if (unknown) {
                        request.recordUnknownAttempt(stopwatch);
                    }
                    if (failure.isUnreachable()) {
                        suspectStreams.addAll(transport.monitor().listStreams(attempt.node()));
                    }
                    prepareNextAttempt(failure, place);
                }
            }
        } catch (RejectedException e) {
            if (unknown && request.idempotencyKey() != null) {
                throw new UnknownOutcomeException(request.idempotencyKey(), e);
            }
            throw e;
        }
    }

    /** Waits until another attempt may begin, or throws the error that ends the call. */
    private void prepareNextAttempt(Failure failure, Window.Place place) {
        if (retry.isFinal(failure)) {
            throw failure.toRejection();
        }
        if (scope.shouldStop()) {
            retry.abandon();
        }
        retry.backOff(failure);
        if (place != null && !place.await(scope, deadline.remaining())) {
            throw retry.explainEnd();
        }
    }

    private Response exchange(Request request, Attempt attempt) throws Failure {
        try (Exchange exchange = new Exchange(transport, scope, attempt)) {
            exchange.send(request, cluster);
            Json body = request.isList() ? exchange.readList() : exchange.readJson();
            long index = body.number("index").orElseThrow(() -> Failure.ofBadResponse(exchange.url()));
            cluster.recordIndex(index);
            Json result = body.view(request.isList() ? "entries" : "result").orElse(NULL);
            return new Response(index, body.isTrue("result_omitted") ? null : result);
        }
    }
}
