package raftd;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;

/** Reads the lines of one part of a response, such as its header, and not a byte beyond them. */
final class HttpLineReader {
    private static final char DELETE = 0x7F;

    private final InputStream in;
    private final String part;
    private final StringBuilder line = new StringBuilder();
    private int size;

    /** Creates a reader of a buffered stream. Its errors name the part, such as "the header". */
    HttpLineReader(InputStream in, String part) {
        this.in = in;
        this.part = part;
    }

    /** Returns the next line in ISO 8859-1, without its CRLF or LF. It has no control characters but tabs. */
    String readLine() throws IOException {
        for (int c = read(); c != '\n'; c = read()) {
            boolean isControl = (c < ' ' && c != '\t' && c != '\r') || c == DELETE;
            if (isControl || endsWithReturn()) {
                throw new ProtocolException(part + " of the response has a control character");
            }
            line.append((char) c);
        }
        String text = line.substring(0, line.length() - (endsWithReturn() ? 1 : 0));
        line.setLength(0);
        return text;
    }

    private boolean endsWithReturn() {
        return !line.isEmpty() && line.charAt(line.length() - 1) == '\r';
    }

    private int read() throws IOException {
        if (size == ParserLimits.MAX_HEADER_BYTES) {
            throw new ProtocolException(part + " of the response has more than " + size + " bytes");
        }
        int c = in.read();
        if (c < 0) {
            throw new EOFException("the connection was closed before the end of " + part + " of the response");
        }
        size++;
        return c;
    }
}
