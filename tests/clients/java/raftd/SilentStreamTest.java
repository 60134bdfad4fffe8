package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static raftd.Checks.await;
import static raftd.Fault.event;

import java.io.IOException;
import java.net.Socket;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** A client with one URL sends no probes, so only the silence of a stream shows that its node is frozen. */
@Execution(ExecutionMode.CONCURRENT)
final class SilentStreamTest {
    private static void sendState(Socket socket) throws IOException {
        MockNode.readRequest(socket);
        MockNode.send(socket, "HTTP/1.1 200 OK\r\n\r\n" + event("reset", "{}") + event("synced", "{\"index\":1}"));
    }

    private static void staySilent(Socket socket) throws IOException {
        sendState(socket);
        MockNode.endsWithReset(socket);
    }

    private static void sendComments(Socket socket) throws IOException {
        sendState(socket);
        while (true) {
            Checks.sleep(Duration.ofSeconds(5));
            MockNode.send(socket, ":\n\n");
        }
    }

    @Test
    void silentStreamReconnectsWhileAnOlderOneWithCommentsStays() throws IOException {
        try (MockNode idle = new MockNode(SilentStreamTest::sendComments);
                MockNode frozen = new MockNode(SilentStreamTest::staySilent);
                RaftdClient ofIdle = RaftdClient.builder().urls(idle.url()).build();
                RaftdClient ofFrozen = RaftdClient.builder().urls(frozen.url()).build()) {
            ofIdle.mirror("");
            int idleConnections = idle.connections(); // On a busy machine, the loading may have needed several.
            Mirror mirror = ofFrozen.mirror("");
            int frozenConnections = frozen.connections();
            await("the next connection", () -> frozen.connections() > frozenConnections && mirror.isConnected());
            assertEquals(idleConnections, idle.connections());
        }
    }
}
