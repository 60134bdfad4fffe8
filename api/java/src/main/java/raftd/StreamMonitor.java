package raftd;

import java.net.SocketException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import raftd.Retry.Attempt;

/** Moves streams off a frozen node. By itself, a stream takes 20 s to distinguish that from an idle one. */
final class StreamMonitor {
    /** The time without a byte on any stream of a node, after which it is probed. */
    private static final Duration PROBE_AFTER = Duration.ofSeconds(3);

    private static final Duration CHECK_INTERVAL = Duration.ofMillis(500);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(1);

    /** A proxy may reject and log every probe. */
    private static final Duration PAUSE_AFTER_ERROR = Duration.ofMinutes(1);

    /**
     * The number of streams from which a client probes with TLS. A handshake costs a node 2 to 5 ms, so 1,000 clients
     * would take a whole core. Only a few can each have this many streams.
     */
    private static final int MIN_TLS_STREAMS = 64;

    private enum Health { ALIVE, SILENT, ERROR }

    private final Transport transport;
    private final Set<Exchange> streams = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean started = new AtomicBoolean();
    private final Map<Node, Deadline> pauses = new HashMap<>(); // Only the monitor's thread uses it.

    StreamMonitor(Transport transport) {
        this.transport = transport;
    }

    /**
     * Monitors a stream that has delivered an event, until it ends.
     *
     * @throws RejectedException if the client is closed
     */
    void add(Exchange stream) {
        streams.add(stream);
        stream.onEnd(() -> streams.remove(stream));
        // With a single URL, a stream has nowhere to go.
        if (transport.nodes().all().size() > 1 && started.compareAndSet(false, true)) {
            transport.tasks().run(() -> transport.tasks().startWithRestarts("monitor", transport.scope(), this::run));
        }
    }

    List<Exchange> listStreams(Node node) {
        return streams.stream().filter(stream -> stream.node() == node).toList();
    }

    private void run() {
        while (!transport.scope().shouldStop()) {
            transport.scope().sleep(CHECK_INTERVAL);
            for (Node node : transport.nodes().all()) {
                if (isProbeDue(node)) {
                    check(node);
                }
            }
        }
    }

    private boolean isProbeDue(Node node) {
        return (!node.url().usesTls() || streams.size() >= MIN_TLS_STREAMS)
                && (!pauses.containsKey(node) || pauses.get(node).hasPassed())
                && hasOnlySilentStreams(node);
    }

    private boolean hasOnlySilentStreams(Node node) {
        List<Exchange> served = listStreams(node);
        return !served.isEmpty()
                && served.stream().noneMatch(stream -> Durations.isShorter(stream.silence(), PROBE_AFTER));
    }

    private void check(Node node) {
        Health health = probe(node);
        if (health == Health.SILENT && isOtherAlive(node)) {
            health = probe(node); // The first may have met a pause of this process, or of its network.
            if (health == Health.SILENT && hasOnlySilentStreams(node)) {
                listStreams(node).forEach(Exchange::abort);
            }
        }
        pauses.put(node, Deadline.after(health == Health.ERROR ? PAUSE_AFTER_ERROR : PROBE_AFTER));
    }

    private boolean isOtherAlive(Node silent) {
        return transport.nodes().all().stream().anyMatch(node -> node != silent && probe(node) == Health.ALIVE);
    }

    private Health probe(Node node) {
        Deadline deadline = Deadline.after(PROBE_TIMEOUT);
        Attempt attempt = new Attempt(node, PROBE_TIMEOUT, PROBE_TIMEOUT, deadline);
        try (Exchange exchange = new Exchange(transport, transport.scope(), attempt)) {
            exchange.send(Request.probe(), new ClusterView());
            exchange.readJson();
            return Health.ALIVE;
        } catch (Failure failure) {
            boolean cannotConnect =
                    failure.getCause() instanceof SocketException && failure.outcome() == Failure.Outcome.REJECTED;
            return cannotConnect || (failure.isUnreachable() && deadline.hasPassed()) ? Health.SILENT : Health.ERROR;
        }
    }
}
