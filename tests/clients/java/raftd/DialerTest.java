package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The choice among the addresses of a host. The scenarios of tests/clients/networks have silent ones. */
class DialerTest {
    @Test
    void familiesAlternate() throws IOException {
        assertEquals(parse("::1", "127.0.0.1", "::2", "127.0.0.2", "::3"),
                Dialer.alternateFamilies(parse("::1", "::2", "::3", "127.0.0.1", "127.0.0.2")));
        assertEquals(parse("127.0.0.1", "::1", "::2"), Dialer.alternateFamilies(parse("127.0.0.1", "::1", "::2")));
    }

    @Test
    void refusalLeadsToTheNextAddress() throws IOException {
        try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.3"))) {
            int port = server.getLocalPort();
            try (SocketChannel channel = Dialer.connect(parse("127.0.0.2", "127.0.0.3"), port, new Scope())) {
                assertEquals(new InetSocketAddress("127.0.0.3", port), channel.getRemoteAddress());
            }
            assertThrows(ConnectException.class,
                    () -> Dialer.connect(parse("127.0.0.2", "127.0.0.4"), port, new Scope()));
        }
    }

    private static List<InetAddress> parse(String... literals) throws IOException {
        List<InetAddress> addresses = new ArrayList<>();
        for (String literal : literals) {
            addresses.add(InetAddress.getByName(literal));
        }
        return addresses;
    }
}
