package raftd;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.Arrays;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The body of a response, without its framing. A read returns what has arrived, and does not wait for more. After a
 * timeout of the connection, the caller can read on. Closing the body leaves the connection open.
 */
abstract class HttpBody extends InputStream {
    private static final int END = -1;

    /** Returns a body of that many bytes. */
    static HttpBody ofLength(InputStream in, long length) {
        return new FixedLength(in, length);
    }

    /** Returns a body in the chunked transfer coding. */
    static HttpBody chunked(InputStream in) {
        return new Chunked(in);
    }

    /** Returns a body that ends with the connection. */
    static HttpBody untilClosed(InputStream in) {
        return new UntilClosed(in);
    }

    /** Returns whether the body was read to its end, so that the connection's next byte begins another response. */
    abstract boolean isComplete();

    /** Reads at least one byte and at most {@code length}, which is positive. Returns their number, or -1. */
    abstract int readSome(byte[] buffer, int offset, int length) throws IOException;

    /** Returns the rest of the body, or throws if it has more than {@code limit} bytes. */
    byte[] readAll(int limit) throws IOException {
        byte[] bytes = readNBytes(limit); // Allocates as the bytes arrive.
        if (read() != END) {
            throw tooLarge(limit);
        }
        return bytes;
    }

    @Override
    public final int read() throws IOException {
        byte[] one = new byte[1];
        return readSome(one, 0, 1) == END ? END : Byte.toUnsignedInt(one[0]);
    }

    @Override
    public final int read(byte[] buffer, int offset, int length) throws IOException {
        Objects.checkFromIndexSize(offset, length, buffer.length);
        return length == 0 ? 0 : readSome(buffer, offset, length);
    }

    private static ProtocolException tooLarge(int limit) {
        return new TooLargeException("the body of the response has more than " + limit + " bytes");
    }

    /** The body exceeds the limit of its reader. */
    @SuppressWarnings("serial")
    static final class TooLargeException extends ProtocolException {
        TooLargeException(String message) {
            super(message);
        }
    }

    private static final class FixedLength extends HttpBody {
        /** The most bytes that are allocated before any has arrived. */
        private static final int INITIAL_CAPACITY = 1 << 20;

        private final InputStream in;
        private long remaining;

        FixedLength(InputStream in, long length) {
            this.in = in;
            this.remaining = length;
        }

        @Override
        boolean isComplete() {
            return remaining == 0;
        }

        @Override
        int readSome(byte[] buffer, int offset, int length) throws IOException {
            if (remaining == 0) {
                return END;
            }
            int count = in.read(buffer, offset, (int) Math.min(length, remaining));
            if (count == END) {
                throw new EOFException("the connection was closed before the end of the body of the response");
            }
            remaining -= count;
            return count;
        }

        @Override
        byte[] readAll(int limit) throws IOException {
            if (remaining > limit) {
                throw tooLarge(limit);
            }
            // readNBytes(int) would read 8 KiB at a time, and each read of the connection may start a timer.
            byte[] bytes = new byte[(int) Math.min(remaining, INITIAL_CAPACITY)];
            int size = 0;
            while (remaining > 0) {
                if (size == bytes.length) {
                    bytes = Arrays.copyOf(bytes, size + (int) Math.min(remaining, size));
                }
                size += readSome(bytes, size, bytes.length - size);
            }
            return bytes;
        }
    }

    private static final class Chunked extends HttpBody {
        /** A size that fits a {@code long}, and any extensions. */
        private static final Pattern SIZE = Pattern.compile("0*(\\p{XDigit}{1,15})[ \t]*(;.*)?", Pattern.DOTALL);

        /** The part of the coding that comes next. */
        private enum State { SIZE, DATA, DATA_END, TRAILER, COMPLETE }

        private final InputStream in;
        private State state = State.SIZE;
        private HttpLineReader lines;
        private HttpBody chunk;

        Chunked(InputStream in) {
            this.in = in;
            this.lines = new HttpLineReader(in, "a chunk");
        }

        @Override
        boolean isComplete() {
            return state == State.COMPLETE;
        }

        @Override
        int readSome(byte[] buffer, int offset, int length) throws IOException {
            while (state != State.DATA && state != State.COMPLETE) {
                state = advance(lines.readLine());
            }
            if (state == State.COMPLETE) {
                return END;
            }
            int count = chunk.readSome(buffer, offset, length);
            if (chunk.isComplete()) {
                state = State.DATA_END; // Its line break may not have arrived, so the next call reads it.
                lines = new HttpLineReader(in, "a chunk");
            }
            return count;
        }

        /** Consumes a line of the framing, and returns the next state. */
        private State advance(String line) throws ProtocolException {
            if (state == State.SIZE) {
                return beginChunk(line);
            }
            if (state == State.TRAILER) {
                return line.isEmpty() ? State.COMPLETE : State.TRAILER;
            }
            if (!line.isEmpty()) {
                throw new ProtocolException("a chunk of the response is longer than its size");
            }
            return State.SIZE;
        }

        private State beginChunk(String line) throws ProtocolException {
            Matcher matcher = SIZE.matcher(line);
            if (!matcher.matches()) {
                throw new ProtocolException("a chunk of the response has an invalid size");
            }
            long size = Long.parseLong(matcher.group(1), 16);
            if (size == 0) {
                lines = new HttpLineReader(in, "the trailer");
                return State.TRAILER;
            }
            chunk = ofLength(in, size);
            return State.DATA;
        }
    }

    private static final class UntilClosed extends HttpBody {
        private final InputStream in;

        UntilClosed(InputStream in) {
            this.in = in;
        }

        @Override
        boolean isComplete() {
            return false;
        }

        @Override
        int readSome(byte[] buffer, int offset, int length) throws IOException {
            return in.read(buffer, offset, length);
        }
    }
}
