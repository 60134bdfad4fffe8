package raftd;

import java.util.Iterator;
import java.util.NoSuchElementException;

/**
 * The present state of keys or of a query, followed by its changes. Of several quick changes, a watch may deliver only
 * the last.
 *
 * <pre>{@code
 * try (Watch<Event> watch = db.watchPrefix("config/")) {
 *     for (Event event : watch) {
 *         System.out.println(event);
 *     }
 * }
 * }</pre>
 *
 * <p>A watch connects at the first {@code hasNext}, and reads in the caller's thread. The client's timeout limits only
 * the wait for the first item. After that, the watch reconnects for as long as it takes.
 *
 * <p>Only {@link #close} ends the loop normally. It ends with a {@link RejectedException} at an interrupt, when the
 * client is closed, if the token is revoked, and if the state machine rejects the query. An {@link OutOfMemoryError} in
 * {@code hasNext} also ends the watch.
 *
 * <p>One thread may iterate at a time. Any thread may call {@link #isConnected} and {@link #close}.
 *
 * @param <T> the type of the items
 */
public final class Watch<T> implements Iterable<T>, AutoCloseable {
    private final Transport transport;
    private final Topic<T> topic;
    private final Scope scope;
    private final Iterator<T> items = new Items();
    private volatile Subscription<T> subscription; // Null before the first read.
    private volatile boolean closed;

    Watch(Transport transport, Topic<T> topic) {
        this.transport = transport;
        this.topic = topic;
        this.scope = transport.scope().newChild();
    }

    /**
     * Returns the iterator of this watch, whose {@code hasNext} blocks. A second loop continues where the first has
     * stopped.
     *
     * @return the same iterator each time
     */
    @Override
    public Iterator<T> iterator() {
        return items;
    }

    /**
     * Returns whether the watch follows a node.
     *
     * @return false before the first complete state, while the watch reconnects, and after its end
     */
    public boolean isConnected() {
        Subscription<T> current = subscription;
        return current != null && current.isConnected();
    }

    /** Ends the loop without an error, and closes the connection. It may be called again. */
    @Override
    public void close() {
        closed = true;
        scope.cancel();
    }

    private final class Items implements Iterator<T> {
        private T ahead; // The item that hasNext has read.
        private RejectedException error;

        @Override
        public boolean hasNext() {
            if (ahead == null && error == null && !closed) {
                readAhead();
            }
            if (error != null && !closed) {
                throw error;
            }
            return ahead != null;
        }

        private void readAhead() {
            if (subscription == null) {
                subscription = new Subscription<>(transport, scope, topic, transport.timeout());
            }
            try {
                ahead = subscription.next();
                subscription.removeDeadline();
            } catch (RejectedException e) {
                error = e;
                scope.cancel();
            } catch (RuntimeException | Error e) {
                // A full heap may have cost an event, and the following ones would hide that.
                scope.cancel();
                error = new RejectedException("closed", 0, "an earlier read of the watch has failed", e);
                throw e;
            }
        }

        @Override
        public T next() {
            if (!hasNext()) {
                throw new NoSuchElementException("the watch is closed");
            }
            T item = ahead;
            ahead = null;
            return item;
        }
    }
}
