package raftd;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;

/** The settings, connections and threads that all calls of one client share. */
final class Transport {
    /** The number of calls that each queue admits at once. Each call in progress has a connection. */
    private static final int MAX_CALLS = 128;

    /**
     * The queues of a client. Stale reads work while other calls wait for a leader, and a release must not wait behind
     * any of them. Large writes wait in the window instead. Renewals and streams have no queue.
     */
    record Queues(CallQueue calls, CallQueue staleReads, CallQueue releases) {}

    private final Nodes nodes;
    private final String token;
    private final TrustedAuthorities tls;
    private final Codec codec;
    private final Duration timeout;

    private final Scope cleanupScope = new Scope();
    private final Scope scope = cleanupScope.newChild();
    private final Tasks tasks = new Tasks(scope);
    private final Watchdog watchdog = new Watchdog();
    private final AtomicReference<ClusterView> cluster = new AtomicReference<>(new ClusterView());
    private final StreamMonitor monitor = new StreamMonitor(this);
    private final Window window = new Window();
    private final Queues queues =
            new Queues(new CallQueue(MAX_CALLS), new CallQueue(MAX_CALLS), new CallQueue(MAX_CALLS));

    /** The token and the codec may be null, and so may {@code tls} if no URL needs it. */
    Transport(List<NodeUrl> urls, String token, TrustedAuthorities tls, Codec codec, Duration timeout) {
        this.nodes = new Nodes(urls);
        this.token = token;
        this.tls = tls;
        this.codec = codec;
        this.timeout = timeout;
        watchdog.repeat(Node.IDLE_TIMEOUT.dividedBy(10), scope, () -> nodes.all().forEach(Node::dropExpired));
    }

    Nodes nodes() {
        return nodes;
    }

    String token() {
        return token;
    }

    TrustedAuthorities tls() {
        return tls;
    }

    Codec codec() {
        return codec;
    }

    Duration timeout() {
        return timeout;
    }

    /** Returns the scope that ends when the client begins to close. */
    Scope scope() {
        return scope;
    }

    /** Returns the scope in which a closing client still deletes the keys of its locks and registrations. */
    Scope cleanupScope() {
        return cleanupScope;
    }

    Tasks tasks() {
        return tasks;
    }

    Watchdog watchdog() {
        return watchdog;
    }

    StreamMonitor monitor() {
        return monitor;
    }

    Window window() {
        return window;
    }

    Queues queues() {
        return queues;
    }

    ClusterView cluster() {
        return cluster.get();
    }

    /** Forgets a cluster that no longer responds at the URLs. */
    void forget(ClusterView replaced) {
        cluster.compareAndSet(replaced, new ClusterView());
    }

    /** Ends all calls, waits for the tasks, and closes the connections. */
    void close() {
        tasks.close();
        cleanupScope.cancel();
        nodes.all().forEach(Node::close);
        watchdog.close();
    }
}
