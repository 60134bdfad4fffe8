package raftd;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;

/**
 * A connection to a node, with or without TLS. Its operations block, and have no timeout. An interrupt ends them, and
 * so does {@link #reset} from any thread.
 */
final class Connection {
    /** The JDK copies each read or write through native memory of the same size, which the thread then keeps. */
    private static final int MAX_TRANSFER = 64 << 10;

    private final SocketChannel channel;
    private final int generation;
    private InputStream in; // Null until prepared.
    private OutputStream out;

    /** Wraps a connected channel. {@code generation} is that of its node. */
    Connection(SocketChannel channel, int generation) {
        this.channel = channel;
        this.generation = generation;
    }

    int generation() {
        return generation;
    }

    /** Makes a new connection ready for requests. Does nothing on one that has been used. */
    void prepare(NodeUrl url, TrustedAuthorities tls) throws IOException {
        if (in != null) {
            return;
        }
        channel.configureBlocking(true);
        Socket socket = url.usesTls() ? shakeHands(url, tls) : channel.socket();
        in = socket.getInputStream();
        out = socket.getOutputStream();
    }

    private Socket shakeHands(NodeUrl url, TrustedAuthorities tls) throws IOException {
        SSLSocketFactory factory = tls.context().getSocketFactory();
        SSLSocket socket = (SSLSocket) factory.createSocket(channel.socket(), url.host(), url.port(), true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS"); // By default, any host name is accepted.
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        return socket;
    }

    void write(byte[] bytes) throws IOException {
        for (int offset = 0; offset < bytes.length; offset += MAX_TRANSFER) {
            out.write(bytes, offset, Math.min(bytes.length - offset, MAX_TRANSFER));
        }
    }

    int read(byte[] buffer, int offset, int length) throws IOException {
        return in.read(buffer, offset, Math.min(length, MAX_TRANSFER));
    }

    /** Returns whether bytes have arrived, so that the next read does not block. */
    boolean hasInput() throws IOException {
        return in.available() > 0;
    }

    /** Returns false if the node has closed this idle connection, or has sent anything on it. */
    boolean isUsable() {
        try {
            channel.configureBlocking(false);
            boolean isSilent = channel.read(ByteBuffer.allocate(1)) == 0;
            channel.configureBlocking(true);
            return isSilent;
        } catch (IOException e) {
            return false;
        }
    }

    /** Discards all unsent bytes, and closes the channel. Closing an {@link SSLSocket} instead could block. */
    void reset() {
        try {
            channel.close();
        } catch (IOException ignored) {
            // The channel counts as closed all the same.
        }
    }
}
