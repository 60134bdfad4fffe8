package raftd;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import org.junit.jupiter.api.Test;

/** A proxy may reject a large request by its header, and close the connection while the client still writes. */
class EarlyResponseTest {
    private static final String RESPONSE = "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n";
    private static final int MORE_THAN_THE_KERNEL_BUFFERS = 24 << 20;

    @Test
    void rejectionIsReadAfterTheWriteHasFailed() throws IOException {
        try (ServerSocket proxy = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
                RaftdClient db = RaftdClient.builder().urls("http://127.0.0.1:" + proxy.getLocalPort()).build()) {
            new Thread(() -> rejectAll(proxy)).start();
            String value = "x".repeat(MORE_THAN_THE_KERNEL_BUFFERS);
            assertEquals(413, assertThrows(RejectedException.class, () -> db.put("k", value)).status());
        }
    }

    private static void rejectAll(ServerSocket proxy) {
        while (!proxy.isClosed()) {
            try (Socket socket = proxy.accept()) {
                socket.getInputStream().read();
                socket.getOutputStream().write(RESPONSE.getBytes(US_ASCII));
            } catch (IOException expected) {
                // The test has ended, or the client has hung up.
            }
        }
    }
}
