package raftd;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A response of HTTP/1.1, by RFC 9112, to any request but HEAD and CONNECT. Input that is malformed or too large causes
 * a {@link ProtocolException}, and input that ends early an {@link EOFException}.
 */
final class HttpResponse {
    private static final Pattern STATUS_LINE = Pattern.compile("HTTP/1\\.(\\d) ([1-9]\\d\\d)( .*)?", Pattern.DOTALL);
    private static final Pattern FIELD = Pattern.compile("([-!#$%&'*+.^_`|~0-9A-Za-z]++):(.*)", Pattern.DOTALL);
    private static final Pattern LENGTH = Pattern.compile("\\d{1,18}");

    private static final int SWITCHING_PROTOCOLS = 101;
    private static final int OK = 200;
    private static final int NO_CONTENT = 204;
    private static final int NOT_MODIFIED = 304;

    private final int status;
    private final boolean isHttp10;
    /** The fields by their names in lower case. */
    private final Map<String, String> fields;
    private final HttpBody body;

    private HttpResponse(int status, boolean isHttp10, Map<String, String> fields, HttpBody body) {
        this.status = status;
        this.isHttp10 = isHttp10;
        this.fields = fields;
        this.body = body;
    }

    /** Reads a response up to its body from a buffered stream. Skips interim responses. */
    static HttpResponse read(InputStream in) throws IOException {
        HttpLineReader lines = new HttpLineReader(in, "the header"); // Its limit includes the interim responses.
        while (true) {
            Matcher statusLine = STATUS_LINE.matcher(lines.readLine());
            if (!statusLine.matches()) {
                throw new ProtocolException("the response does not begin with a status line of HTTP/1.1");
            }
            int status = Integer.parseInt(statusLine.group(2));
            if (status == SWITCHING_PROTOCOLS) {
                throw new ProtocolException("the response switches to another protocol");
            }
            Map<String, String> fields = readFields(lines);
            if (status >= OK) {
                return new HttpResponse(status, statusLine.group(1).equals("0"), fields, openBody(in, status, fields));
            }
        }
    }

    int status() {
        return status;
    }

    /** Returns a field of the header, by its name in any case. The values of a repeated field are joined by commas. */
    Optional<String> header(String name) {
        return Optional.ofNullable(fields.get(name.toLowerCase(Locale.ROOT)));
    }

    /** Returns the body as a stream, which has no limit of size. */
    InputStream body() {
        return body;
    }

    /** Reads the body to its end. */
    byte[] readBody() throws IOException {
        return readBody(ParserLimits.MAX_MESSAGE_BYTES);
    }

    /** Reads a body of at most {@code limit} bytes to its end. */
    byte[] readBody(int limit) throws IOException {
        return body.readAll(limit);
    }

    /** Returns whether the body was read to its end, and the server keeps the connection for another request. */
    boolean isReusable() {
        for (String option : fields.getOrDefault("connection", "").split(",")) {
            if (option.trim().equalsIgnoreCase("close")) {
                return false;
            }
        }
        return !isHttp10 && body.isComplete();
    }

    private static Map<String, String> readFields(HttpLineReader lines) throws IOException {
        Map<String, String> fields = new HashMap<>();
        for (String line = lines.readLine(); !line.isEmpty(); line = lines.readLine()) {
            Matcher field = FIELD.matcher(line);
            if (!field.matches()) {
                throw new ProtocolException("the header of the response has a line that is no field");
            }
            String name = field.group(1).toLowerCase(Locale.ROOT);
            fields.merge(name, field.group(2).trim(), (earlier, later) -> earlier + ", " + later);
        }
        return fields;
    }

    private static HttpBody openBody(InputStream in, int status, Map<String, String> fields) throws ProtocolException {
        if (status == NO_CONTENT || status == NOT_MODIFIED) {
            return HttpBody.ofLength(in, 0);
        }
        String coding = fields.get("transfer-encoding");
        String length = fields.get("content-length");
        if (coding != null && length != null) {
            throw new ProtocolException("the response has both Transfer-Encoding and Content-Length");
        }
        if (coding != null) {
            if (!coding.equalsIgnoreCase("chunked")) {
                throw new ProtocolException("the response has a Transfer-Encoding other than chunked");
            }
            return HttpBody.chunked(in);
        }
        if (length != null) {
            if (!LENGTH.matcher(length).matches()) {
                throw new ProtocolException("the response has an invalid Content-Length");
            }
            return HttpBody.ofLength(in, Long.parseLong(length));
        }
        return HttpBody.untilClosed(in);
    }
}
