package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;
import static raftd.Fault.holdRequest;
import static raftd.Fault.reject;
import static raftd.MockNode.endsWithReset;
import static raftd.MockNode.readRequest;
import static raftd.MockNode.response;
import static raftd.MockNode.send;
import static raftd.Option.timeout;

import java.io.IOException;
import java.net.Socket;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** When a client uses a connection again, and how it ends one. */
final class KeptConnectionsTest extends ClientTestCase {
    private static final String SUCCESS = response(200, "{\"index\":1,\"result\":1}");

    private Set<Integer> ports(String match) {
        return rig.requests(match).stream().map(Rig.Received::port).collect(Collectors.toSet());
    }

    /** Starts reads, each on a connection of its own, that last until the faults are cleared. */
    private List<Background<Result>> holdReads(String key, int count) {
        rig.inject(holdRequest().matching(key).always());
        List<Background<Result>> reads = Background.startMany(count, i -> db.query(getQuery(key)));
        rig.awaitRequests(key, count);
        return reads;
    }

    private void finish(List<Background<Result>> reads) {
        rig.clearFaults();
        Background.getAll(reads);
    }

    /** Repeats a scenario, since an attempt that times out on a busy machine rightly costs the connections. */
    private void awaitReuse(Runnable between) {
        await("calls to reuse all connections", () -> {
            rig.forgetRequests();
            finish(holdReads("first", 8));
            between.run();
            finish(holdReads("second", 7)); // A proxy closes the connection of a staged response.
            return ports("first").containsAll(ports("second"));
        });
    }

    @Test
    void concurrentCallsKeepTheirConnections() {
        awaitReuse(() -> { });
    }

    @Test
    void overloadKeepsTheConnectionsBecauseNewOnesWouldAddToIt() {
        awaitReuse(() -> {
            rig.inject(reject(429, "overloaded"));
            db.entry("failing");
        });
    }

    @Test
    void failureOfANodeDropsItsIdleAndItsBusyConnections() {
        finish(holdReads("old-idle", 8));
        List<Background<Result>> busy = holdReads("old-busy", 4);
        rig.inject(reject(503, "no_leader"));
        db.entry("failing");
        finish(busy);
        finish(holdReads("later", 8));
        assertTrue(Collections.disjoint(ports("old-"), ports("later")));
    }

    @Test
    void writeIsNotSentOnAConnectionThatTheNodeHasClosed() {
        db.put("k", 1);
        rig.disconnect();
        await("the connection to close", () -> rig.connections() == 0);
        rig.inject(reject(507, "storage_full"));
        // After an attempt on the closed connection, the outcome would be unknown.
        assertRejected("storage_full", () -> db.put("k", 2));
    }

    @Test
    void bytesThatArriveOnAnIdleConnectionAreNoResponse() throws IOException {
        CompletableFuture<Socket> idle = new CompletableFuture<>();
        MockNode node = closeAfterTest(new MockNode(socket -> {
            readRequest(socket);
            send(socket, SUCCESS);
            idle.complete(socket);
            endsWithReset(socket);
        }));
        RaftdClient client = connect(node.url());
        client.propose(1);
        send(idle.join(), response(408, "")); // As HAProxy does before it closes an idle connection.
        assertEquals(1, client.propose(2).index());
    }

    @Test
    void connectionIsNotKeptIfTheResponseAnnouncesItsEnd() throws IOException {
        Semaphore misdirected = new Semaphore(0);
        MockNode node = closeAfterTest(new MockNode(socket -> {
            readRequest(socket);
            send(socket, SUCCESS.replace("Content-Length", "Connection: close\r\nContent-Length"));
            readRequest(socket);
            misdirected.release();
        }));
        RaftdClient client = connect(node.url());
        client.propose(1);
        client.propose(2);
        assertEquals(0, misdirected.availablePermits());
    }

    /** After a plain close, the kernel would go on sending the write, which could arrive after its key has expired. */
    @Test
    void abandonedWriteResetsItsConnection() throws IOException {
        Map<String, BiConsumer<RaftdClient, Background<?>>> ways = Map.of(
                "silence", (client, write) -> { },
                "interrupt", (client, write) -> write.interrupt(),
                "close", (client, write) -> client.close());
        for (String way : ways.keySet()) {
            CompletableFuture<Void> received = new CompletableFuture<>();
            CompletableFuture<Boolean> reset = new CompletableFuture<>();
            MockNode node = closeAfterTest(new MockNode(socket -> {
                readRequest(socket);
                received.complete(null);
                reset.complete(endsWithReset(socket));
            }));
            RaftdClient client = connect(node.url());
            Background<?> write = Background.start(Background.VIRTUAL_THREADS, () -> client.propose(1));
            await("the request", received::isDone);
            ways.get(way).accept(client, write);
            await("the end of the connection", reset::isDone);
            assertTrue(reset.join(), way);
            write.interrupt();
            assertThrowsExactly(UnknownOutcomeException.class, write::get, way);
        }
    }

    @Test
    void timeoutEndsAnUploadThatTheNodeDoesNotRead() throws IOException {
        CompletableFuture<Void> testEnded = new CompletableFuture<>();
        closeAfterTest(() -> testEnded.complete(null));
        RaftdClient client = connect(closeAfterTest(new MockNode(socket -> testEnded.join())).url());
        String large = "x".repeat(16 << 20); // More than the buffers of both kernels' sockets.
        Background<?> write = Background.start(() -> client.put("k", large, timeout(ONE_ATTEMPT.multipliedBy(2))));
        assertThrowsExactly(UnknownOutcomeException.class, write::get);
    }
}
