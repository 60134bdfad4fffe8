package raftd;

import java.io.EOFException;
import java.io.IOException;
import java.time.Duration;
import java.util.NoSuchElementException;
import java.util.Objects;
import java.util.Optional;
import raftd.Retry.Attempt;

/**
 * Reads the items of a topic, and resumes on the next node after any failure. One thread reads at a time. Any thread
 * ends it by canceling its scope, which also frees its connection.
 *
 * @param <T> the type of the items
 */
final class Subscription<T> {
    /** How long a stream may be silent. A node sends at least a comment every 15 s. */
    private static final Duration MAX_SILENCE = Duration.ofSeconds(20);

    private final Transport transport;
    private final Scope scope;
    private final Topic<T> topic;
    private final Retry retry;
    private final OutageLog log;
    private String lastId;
    private boolean isStale;
    private boolean isEstablished; // Whether any connection has had an event.
    private Stream stream; // Null between two connections.
    private volatile Exchange upToDate; // The last exchange that has delivered a complete state.

    /** Sends nothing yet. The timeout starts now, and lasts until {@link #removeDeadline}. */
    Subscription(Transport transport, Scope scope, Topic<T> topic, Duration timeout) {
        this.transport = transport;
        this.scope = scope;
        this.topic = topic;
        retry = new Retry(transport.nodes(), scope, Deadline.after(timeout), null);
        log = new OutageLog(topic.describe(), timeout);
    }

    /** Lets the subscription reconnect for as long as it takes. */
    void removeDeadline() {
        retry.removeDeadline();
    }

    /** Sets whether a node may serve the stream from its own copy. After a change, it resumes on a new connection. */
    void setStale(boolean stale) {
        if (stale != isStale) {
            isStale = stale;
            disconnect();
        }
    }

    /** Returns true if the present connection has delivered a complete state. */
    boolean isConnected() {
        Exchange exchange = upToDate;
        return exchange != null && !exchange.hasEnded();
    }

    /**
     * Waits for the next item.
     *
     * @throws RejectedException if the subscription has ended; the caller must then cancel the scope
     */
    T next() {
        while (true) {
            if (scope.shouldStop()) { // A buffer may hold many more events.
                throw scope.explainStop();
            }
            try {
                if (stream == null) {
                    stream = new Stream(retry.next());
                    stream.open();
                }
                Optional<T> item = stream.readEvent();
                if (item.isPresent()) {
                    return item.get();
                }
            } catch (Failure failure) {
                disconnect();
                prepareNextConnection(failure);
            }
        }
    }

    private void disconnect() {
        if (stream != null) {
            stream.exchange.close();
            stream = null;
        }
    }

    /** Waits until another connection may begin, or throws the error that ends the subscription. */
    private void prepareNextConnection(Failure failure) {
        if (scope.shouldStop()) {
            if (!isEstablished) { // Otherwise the stop shows no fault of the node.
                retry.abandon();
            }
            throw scope.explainStop();
        }
        if (failure.isWrongCluster()) {
            lastId = null;
        } else if (isEstablished ? failure.isDenial() : retry.isFinal(failure)) {
            throw failure.toRejection();
        }
        if (isEstablished) {
            log.recordFailure(failure.toString());
        }
        retry.backOff(failure);
    }

    /** One connection. */
    private final class Stream {
        private final ClusterView cluster = transport.cluster();
        private final Deadline firstEvent;
        private final Exchange exchange;
        private EventReader reader;
        private boolean hasHadEvent;

        Stream(Attempt planned) {
            // Even a node without a leader responds with 200 and comments, so the limit lasts until the first event.
            Duration limit = Durations.min(planned.waitLimit(), MAX_SILENCE);
            firstEvent = Deadline.after(limit);
            Attempt attempt = new Attempt(planned.node(), planned.timeout(), limit, firstEvent);
            exchange = new Exchange(transport, scope, attempt);
        }

        void open() throws Failure {
            exchange.send(topic.newRequest(lastId).withStale(isStale), cluster);
            reader = new EventReader(exchange.stream(this::readLimit));
        }

        private Duration readLimit() {
            return hasHadEvent ? Durations.min(MAX_SILENCE, retry.deadline().remaining()) : firstEvent.remaining();
        }

        /** Reads one block. Returns empty if it has no item. */
        Optional<T> readEvent() throws Failure {
            EventReader.Block block = readBlock();
            if (block.id() != null && !Request.fitsHeader(block.id())) {
                throw Failure.ofBadResponse(exchange.url());
            }
            if ("end".equals(block.event())) {
                throw Failure.ofEndEvent(exchange.url(), parse(block));
            }
            String id = block.id() != null ? block.id() : lastId;
            boolean isAccepted = block.event() != null && topic.accepts(block.event());
            Optional<T> item = isAccepted ? accept(block.event(), id, parse(block)) : Optional.empty();
            lastId = id;
            return item;
        }

        private EventReader.Block readBlock() throws Failure {
            try {
                EventReader.Block block = reader.next();
                if (block == null) {
                    throw new EOFException("the stream has ended");
                }
                return block;
            } catch (IOException e) {
                throw exchange.explain(e);
            }
        }

        private Json parse(EventReader.Block block) throws Failure {
            try {
                return Json.parse(Objects.toString(block.data(), "{}"), transport.codec());
            } catch (IllegalArgumentException e) {
                throw Failure.ofBadResponse(exchange.url());
            }
        }

        private Optional<T> accept(String event, String id, Json data) throws Failure {
            Optional<T> item;
            try {
                item = topic.convert(event, id, data);
            } catch (NoSuchElementException e) {
                throw Failure.ofBadResponse(exchange.url());
            }
            if (!hasHadEvent) {
                hasHadEvent = true;
                isEstablished = true;
                retry.recordSuccess();
                transport.monitor().add(exchange);
            }
            topic.findIndex(event, data).ifPresent(index -> {
                cluster.recordIndex(index);
                upToDate = exchange;
                log.recordSuccess();
            });
            return item;
        }
    }
}
