package raftd;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import raftd.Retry.Attempt;

/**
 * An attempt in progress. The client's timer aborts it if the node is silent for too long. One thread uses it at a
 * time, but any may call {@link #abort} and {@link #silence}.
 */
final class Exchange implements AutoCloseable {
    private static final int OK = 200;
    private static final Json NO_MEMBERS = Json.parse("{}");

    private final Transport transport;
    private final Attempt attempt;
    private final Scope scope;
    private Connection connection;
    private Scope.Hook resetHook;
    private boolean sent; // Whether any byte of the request may have been sent.
    private boolean keepsConnection;
    private HttpResponse response;
    private Supplier<Duration> readLimit; // Null until the header has arrived, since one limit covers all up to there.
    private volatile long lastContactNanos;

    /** Prepares an attempt, which ends with its parent scope. The caller must close it. */
    Exchange(Transport transport, Scope parent, Attempt attempt) {
        this.transport = transport;
        this.attempt = attempt;
        this.scope = parent.newChild();
    }

    /** Sends a request, and reads the header of its response. Throws unless the status is 200. */
    void send(Request request, ClusterView cluster) throws Failure {
        Future<?> timeout = transport.watchdog().cancelAfter(attempt.waitLimit(), scope);
        try {
            connect(request);
            response = transmit(request.encode(url(), transport.token(), cluster, attempt.timeout()));
        } catch (IOException e) {
            if (!sent && TrustedAuthorities.haveRejected(e)) {
                throw Failure.ofCertificate(url(), transport.tls().explain(e), e);
            }
            boolean mayNeedTls = sent && !scope.shouldStop() && !url().usesTls() && cluster.id() == null;
            String hint = mayNeedTls ? "; if the node uses TLS, its URL must begin with https://" : "";
            throw Failure.ofConnection(url(), describe(e) + hint, e, sent);
        } finally {
            timeout.cancel(false);
        }
        readLimit = attempt::waitLimit;
        if (response.status() != OK) {
            Failure failure = Failure.ofResponse(url(), response, readJson());
            if (failure.isWrongCluster()) {
                transport.forget(cluster);
            }
            throw failure;
        }
        response.header("Raft-Cluster").ifPresent(cluster::recordId);
    }

    private void connect(Request request) throws IOException {
        keepsConnection = request.keepsConnection();
        connection = keepsConnection ? node().borrow(scope) : node().connect(scope);
        resetHook = scope.onCancel(connection::reset);
        connection.prepare(url(), transport.tls());
    }

    private HttpResponse transmit(byte[] request) throws IOException {
        if (scope.shouldStop()) {
            throw new InterruptedIOException("no connection in time");
        }
        sent = true;
        InputStream in = new BufferedInputStream(new TimedInput());
        try {
            connection.write(request);
        } catch (IOException writeError) {
            // A server may reject a large request by its header, and close the connection.
            keepsConnection = false;
            try {
                return HttpResponse.read(in);
            } catch (IOException e) {
                throw writeError;
            }
        }
        return HttpResponse.read(in);
    }

    /** Returns the body of the response, or an empty object if that is not JSON. */
    Json readJson() throws Failure {
        try {
            return parseBody(ParserLimits.MAX_MESSAGE_BYTES);
        } catch (IOException e) {
            throw explain(e);
        }
    }

    /** Like {@link #readJson()}, for a whole list. One that is too large ends the call, as on any node. */
    Json readList() throws Failure {
        try {
            return parseBody(ParserLimits.MAX_LIST_BYTES);
        } catch (HttpBody.TooLargeException e) {
            throw new RejectedException("too_large", 0, e.getMessage() + "; read pages with the query list", e, null);
        } catch (IOException e) {
            throw explain(e);
        }
    }

    private Json parseBody(int limit) throws IOException {
        try {
            return Json.parse(response.readBody(limit), transport.codec());
        } catch (IllegalArgumentException e) {
            return NO_MEMBERS;
        }
    }

    /**
     * Returns the body of the response. Each read waits as long as {@code limit} then returns, and any time may pass
     * between two reads.
     */
    InputStream stream(Supplier<Duration> limit) {
        readLimit = limit;
        return response.body();
    }

    /** Returns the failure for an error in the body. */
    Failure explain(IOException error) {
        return Failure.ofConnection(url(), describe(error), error, sent);
    }

    private String describe(IOException error) {
        if (error.getMessage() == null || (scope.isCanceled() && connection != null)) {
            return "no response in time"; // The channel knows only that it was closed.
        }
        return error.getMessage();
    }

    Node node() {
        return attempt.node();
    }

    NodeUrl url() {
        return node().url();
    }

    /** Returns the time since the last bytes of the response were read. */
    Duration silence() {
        return Duration.ofNanos(System.nanoTime() - lastContactNanos);
    }

    /** Runs an action when the exchange is aborted or closed. */
    void onEnd(Runnable action) {
        scope.onCancel(action);
    }

    boolean hasEnded() {
        return scope.isCanceled();
    }

    /** Resets the connection, so that the exchange fails. */
    void abort() {
        scope.cancel();
    }

    /** Ends the exchange. Keeps the connection only if the whole response was read. */
    @Override
    public void close() {
        if (keepsConnection && response != null && response.isReusable() && resetHook.remove()) {
            node().giveBack(connection);
        }
        abort();
    }

    /** The bytes of the connection, with the timer running during each read that may block. */
    private final class TimedInput extends InputStream {
        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
        }

        @Override
        public int read(byte[] buffer, int offset, int length) throws IOException {
            Future<?> timeout = readLimit == null ? null : startTimer(readLimit.get());
            try {
                int count = connection.read(buffer, offset, length);
                lastContactNanos = System.nanoTime();
                return count;
            } finally {
                if (timeout != null) {
                    timeout.cancel(false);
                }
            }
        }

        /** Returns null if the read needs no timer. Starting one wakes the timer's thread. */
        private Future<?> startTimer(Duration limit) throws IOException {
            if (!Durations.isPositive(limit)) {
                abort(); // A steady sender would let each read end before the timer.
            } else if (connection.hasInput()) {
                return null;
            }
            return transport.watchdog().cancelAfter(limit, scope);
        }
    }
}
