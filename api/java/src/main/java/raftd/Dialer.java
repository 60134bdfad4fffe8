package raftd;

import java.io.Closeable;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.channels.UnsupportedAddressTypeException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;

/**
 * Connects to any address of a host, as in RFC 8305. It dials the next address after a failure or a short delay, and
 * keeps waiting for the earlier ones. Otherwise a silent address would use up each attempt.
 */
final class Dialer implements Closeable {
    private static final Duration HEAD_START = Duration.ofMillis(250);

    private final Selector selector = Selector.open();
    private final Set<SocketChannel> pending = new HashSet<>();
    private final Queue<InetAddress> untried;
    private final int port;
    private Deadline nextDial = Deadline.after(Duration.ZERO);
    private IOException firstError;

    private Dialer(List<InetAddress> addresses, int port) throws IOException {
        this.untried = new ArrayDeque<>(alternateFamilies(addresses));
        this.port = port;
    }

    /** Returns the first connection, which is not in blocking mode. Throws the first error if all addresses fail. */
    static SocketChannel connect(List<InetAddress> addresses, int port, Scope scope) throws IOException {
        try (Dialer dialer = new Dialer(addresses, port)) {
            Scope.Hook hook = scope.onCancel(dialer.selector::wakeup);
            try {
                return dialer.awaitConnection(scope);
            } finally {
                hook.remove();
            }
        }
    }

    /** Returns the addresses with IPv6 and IPv4 in turn, so that a network that drops one family costs one delay. */
    static List<InetAddress> alternateFamilies(List<InetAddress> addresses) {
        Queue<InetAddress> preferred = new ArrayDeque<>();
        Queue<InetAddress> others = new ArrayDeque<>();
        for (InetAddress address : addresses) {
            (address.getClass() == addresses.get(0).getClass() ? preferred : others).add(address);
        }
        List<InetAddress> mixed = new ArrayList<>();
        for (InetAddress address : preferred) {
            mixed.add(address);
            if (!others.isEmpty()) {
                mixed.add(others.remove());
            }
        }
        mixed.addAll(others);
        return mixed;
    }

    private SocketChannel awaitConnection(Scope scope) throws IOException {
        while (!scope.shouldStop()) {
            if (!untried.isEmpty() && nextDial.hasPassed()) {
                dial(untried.remove());
            }
            for (SocketChannel channel : List.copyOf(pending)) {
                if (isConnected(channel)) {
                    pending.remove(channel);
                    return channel;
                }
            }
            if (untried.isEmpty() && pending.isEmpty()) {
                throw firstError;
            }
            // To a selector, 0 means no timeout.
            selector.select(key -> {}, untried.isEmpty() ? 0 : Math.max(nextDial.remaining().toMillis(), 1));
        }
        throw new InterruptedIOException("no connection in time");
    }

    private void dial(InetAddress address) throws IOException {
        nextDial = Deadline.after(HEAD_START);
        SocketChannel channel = SocketChannel.open();
        pending.add(channel);
        // After a plain close, the kernel would keep sending an abandoned write, which could arrive after its
        // idempotency key has expired.
        channel.setOption(StandardSocketOptions.SO_LINGER, 0);
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
        channel.configureBlocking(false);
        channel.register(selector, SelectionKey.OP_CONNECT);
        try {
            channel.connect(new InetSocketAddress(address, port));
        } catch (IOException e) {
            giveUp(channel, e);
        } catch (UnsupportedAddressTypeException e) {
            giveUp(channel, new IOException("this process cannot use IPv6", e));
        }
    }

    private boolean isConnected(SocketChannel channel) throws IOException {
        try {
            return channel.finishConnect();
        } catch (IOException e) {
            giveUp(channel, e);
            return false;
        }
    }

    private void giveUp(SocketChannel channel, IOException error) throws IOException {
        pending.remove(channel);
        channel.close();
        nextDial = Deadline.after(Duration.ZERO);
        if (firstError == null) {
            firstError = error;
        }
    }

    @Override
    public void close() throws IOException {
        selector.close();
        for (SocketChannel channel : pending) {
            channel.close();
        }
    }
}
