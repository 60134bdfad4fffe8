package raftd;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;

/** One URL of a client, with its idle connections. */
final class Node {
    /** Shorter than that of a node, so that a request does not cross the node's closing of its connection. */
    static final Duration IDLE_TIMEOUT = Duration.ofSeconds(30);

    private final NodeUrl url;
    private final Duration idleTimeout;
    private final Resolver resolver;
    private final Deque<Idle> idle = new ArrayDeque<>(); // The oldest first. Guarded by this.
    private volatile int generation; // The number of discards. Changed only under this.
    private boolean closed; // Guarded by this.

    private record Idle(Connection connection, Deadline expiry) {}

    Node(NodeUrl url, Duration idleTimeout) {
        this.url = url;
        this.idleTimeout = idleTimeout;
        this.resolver = new Resolver(url.host());
    }

    NodeUrl url() {
        return url;
    }

    /** Returns an idle connection, or else a new one. The caller must give it back, or reset it. */
    Connection borrow(Scope scope) throws IOException {
        for (Connection connection = takeIdle(); connection != null; connection = takeIdle()) {
            if (connection.isUsable()) {
                return connection;
            }
            connection.reset();
        }
        return connect(scope);
    }

    /** Returns a new connection. */
    Connection connect(Scope scope) throws IOException {
        int current = generation;
        return new Connection(Dialer.connect(resolver.resolve(scope), url.port(), scope), current);
    }

    private synchronized Connection takeIdle() {
        dropExpired();
        return idle.isEmpty() ? null : idle.removeLast().connection();
    }

    /** Keeps a connection for another request, unless the node has failed since it was made. */
    synchronized void giveBack(Connection connection) {
        if (closed || connection.generation() != generation) {
            connection.reset();
        } else {
            idle.addLast(new Idle(connection, Deadline.after(idleTimeout)));
        }
    }

    synchronized void dropExpired() {
        while (!idle.isEmpty() && idle.getFirst().expiry().hasPassed()) {
            idle.removeFirst().connection().reset();
        }
    }

    int generation() {
        return generation;
    }

    /**
     * Gives up the connections of a generation that has failed. They may be dead, or lead to the same node behind a
     * balancer. Another call may have replaced them already.
     */
    synchronized void discard(int failedGeneration) {
        if (generation == failedGeneration) {
            generation++;
            while (!idle.isEmpty()) {
                idle.removeFirst().connection().reset();
            }
        }
    }

    synchronized void close() {
        closed = true;
        discard(generation);
    }
}
