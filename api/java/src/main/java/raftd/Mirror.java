package raftd;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/**
 * A local copy of the keys with a prefix, which follows their changes. It is safe for concurrent use.
 *
 * <p>Each read sees the state at one log index, and sends no request. A mirror lags, even behind the writes of its own
 * client. During an outage it keeps its last state. It ends when it or its client is closed, its token is revoked, or
 * its thread runs out of memory. Its reads then throw a {@link RejectedException} with that reason.
 */
public final class Mirror implements AutoCloseable {
    private final Transport transport;
    private final Scope scope;
    private final Subscription<Event> subscription;
    private Thread thread;

    private final Lock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private Map<String, Entry> entries = new HashMap<>(); // Guarded by lock; only the reader of events changes it.
    private long version; // Guarded by lock.
    private RejectedException end; // Guarded by lock.

    private Mirror(Transport transport, String prefix, Duration timeout) {
        this.transport = transport;
        scope = transport.scope().newChild();
        subscription = new Subscription<>(transport, scope, new KeyTopic(prefix, true), timeout);
    }

    /** Loads the keys in the caller's thread, and returns a mirror that follows them in its own. */
    static Mirror load(Transport transport, String prefix, Options options) {
        Mirror mirror = new Mirror(transport, prefix, options.timeout());
        try {
            mirror.subscription.setStale(options.isStale());
            mirror.publish(mirror.readChanges());
            mirror.subscription.setStale(false); // A node that is cut off would serve a stale stream forever.
            mirror.subscription.removeDeadline();
            mirror.thread = transport.tasks().run(() -> transport.tasks().start("mirror", mirror::follow));
            return mirror;
        } finally {
            if (mirror.thread == null) {
                mirror.scope.cancel();
            }
        }
    }

    /**
     * Returns the value of a key.
     *
     * @param <T> the type of the value
     * @param key the whole key, with the prefix
     * @param type the class to decode the value as
     * @return the value; empty if the mirror has no such key, or the value is JSON's null
     */
    public <T> Optional<T> get(String key, Class<T> type) {
        JsonDecoder.requireDecodable(type, transport.codec());
        return Keys.decodeValue(entry(key), type);
    }

    /**
     * Returns a key with its value and version.
     *
     * @param key the whole key, with the prefix
     * @return the entry; empty if the mirror has no such key
     */
    public Optional<Entry> entry(String key) {
        Arguments.checkKey(key);
        return read(() -> Optional.ofNullable(entries.get(key)));
    }

    /**
     * Returns all entries.
     *
     * @return an unmodifiable snapshot, ordered by the code points of the keys
     */
    public List<Entry> list() {
        List<Entry> snapshot = read(() -> new ArrayList<>(entries.values()));
        snapshot.sort(Comparator.comparing(Entry::key, CodePointOrder.INSTANCE));
        return Collections.unmodifiableList(snapshot);
    }

    /**
     * Returns a number that grows with each change of this mirror. To miss no change, take it before reading.
     *
     * @return the argument for {@link #awaitChange}
     */
    public long version() {
        return read(() -> version);
    }

    /**
     * Waits until the mirror has changed.
     *
     * @param seen a result of {@link #version}
     * @param wait the longest time to wait
     * @return true if the mirror has another version, and false if the wait is over
     */
    public boolean awaitChange(long seen, Duration wait) {
        long nanos = NANOSECONDS.convert(Arguments.checkWait(wait));
        try {
            lock.lockInterruptibly();
            try {
                while (version == seen && end == null && nanos > 0) {
                    nanos = changed.awaitNanos(nanos);
                }
                return version() != seen;
            } finally {
                lock.unlock();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw Scope.interrupted();
        }
    }

    /**
     * Returns whether the mirror follows a node.
     *
     * @return false while the mirror reconnects, until a majority confirms a stale start, and after its end
     */
    public boolean isConnected() {
        return subscription.isConnected();
    }

    /** Ends the mirror. It may be called again. */
    @Override
    public void close() {
        scope.cancel();
        Threads.joinUninterruptibly(thread);
    }

    private <T> T read(Supplier<T> reader) {
        lock.lock();
        try {
            if (end != null) {
                throw end.copy();
            }
            return reader.get();
        } finally {
            lock.unlock();
        }
    }

    private void follow() {
        // Reads must not return old values forever, even if this thread dies of an error such as a full heap.
        RejectedException reason = new RejectedException("closed", 0, "the thread of the mirror has failed", null);
        try {
            while (true) {
                publish(readChanges());
            }
        } catch (RejectedException e) {
            reason = scope.isCanceled() && !transport.scope().isCanceled() ? Scope.closed("mirror") : e;
        } finally {
            end(reason);
        }
    }

    /** Returns the changes up to the next complete state. In them, null stands for a deletion. */
    private Map<String, Entry> readChanges() {
        Map<String, Entry> changes = new HashMap<>();
        for (Event event = subscription.next(); !(event instanceof Event.Synced); event = subscription.next()) {
            if (event instanceof Event.Put put) {
                changes.put(put.entry().key(), put.entry());
            } else if (event instanceof Event.Delete delete) {
                changes.put(delete.key(), null);
            } else {
                changes.clear();
                entries.keySet().forEach(key -> changes.put(key, null));
            }
        }
        return changes;
    }

    /** Makes changes visible at once. */
    private void publish(Map<String, Entry> changes) {
        lock.lock();
        try {
            boolean differs = false;
            for (Map.Entry<String, Entry> change : changes.entrySet()) {
                Entry entry = change.getValue();
                Entry old = entry == null ? entries.remove(change.getKey()) : entries.put(change.getKey(), entry);
                differs |= !Objects.equals(old, entry); // The values count, since a restored cluster repeats versions.
            }
            if (differs) {
                version++;
                changed.signalAll();
            }
        } finally {
            lock.unlock();
        }
    }

    private void end(RejectedException reason) {
        lock.lock();
        try {
            end = reason;
            entries = Map.of();
            changed.signalAll();
        } finally {
            lock.unlock();
        }
        scope.cancel();
    }
}
