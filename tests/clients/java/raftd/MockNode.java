package raftd;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A server on loopback, for the behavior of a connection that the proxies of a {@link Rig} cannot stage or see. */
final class MockNode implements AutoCloseable {
    private static final Pattern CONTENT_LENGTH = Pattern.compile("(?i)\r\ncontent-length: *(\\d+)");

    /** Serves one connection, which is closed afterwards. */
    interface Handler {
        void serve(Socket socket) throws IOException;
    }

    private final ServerSocket listener;
    private final Queue<Socket> accepted = new ConcurrentLinkedQueue<>();

    MockNode(Handler handler) throws IOException {
        this("127.0.0.1", handler);
    }

    MockNode(String address, Handler handler) throws IOException {
        listener = new ServerSocket(0, 0, InetAddress.getByName(address));
        Background.start(() -> {
            while (true) {
                Socket socket = listener.accept();
                accepted.add(socket);
                Background.start(() -> {
                    try (socket) {
                        handler.serve(socket);
                    }
                    return null;
                });
            }
        });
    }

    /** Reads a whole request, and returns its head. */
    static String readRequest(Socket socket) throws IOException {
        InputStream in = socket.getInputStream();
        StringBuilder head = new StringBuilder();
        while (head.indexOf("\r\n\r\n") < 0) {
            byte[] next = in.readNBytes(1);
            if (next.length == 0) {
                throw new EOFException();
            }
            head.append(new String(next, ISO_8859_1));
        }
        Matcher length = CONTENT_LENGTH.matcher(head);
        in.skipNBytes(length.find() ? Long.parseLong(length.group(1)) : 0);
        return head.toString();
    }

    static void send(Socket socket, String text) throws IOException {
        socket.getOutputStream().write(text.getBytes(UTF_8));
    }

    /** Returns a response that leaves its connection open. The body is ASCII. */
    static String response(int status, String body) {
        return "HTTP/1.1 " + status + " Staged\r\nContent-Length: " + body.length() + "\r\n\r\n" + body;
    }

    /** Copies the client's bytes until it hangs up. Returns whether it has reset the connection. */
    static boolean endsWithReset(Socket socket, OutputStream sink) throws IOException {
        try {
            socket.getInputStream().transferTo(sink);
            return false;
        } catch (SocketException e) {
            return e.getMessage().contains("reset");
        }
    }

    /** Discards the client's bytes until it hangs up. Returns whether it has reset the connection. */
    static boolean endsWithReset(Socket socket) throws IOException {
        return endsWithReset(socket, OutputStream.nullOutputStream());
    }

    String url() {
        return url("http");
    }

    String url(String scheme) {
        return scheme + "://" + listener.getInetAddress().getHostAddress() + ":" + listener.getLocalPort();
    }

    /** Returns the number of connections so far, including closed ones. */
    int connections() {
        return accepted.size();
    }

    @Override
    public void close() throws IOException {
        listener.close();
        for (Socket socket : accepted) {
            socket.close();
        }
    }
}
