package raftd;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLEncoder;
import java.time.Duration;
import java.util.Arrays;
import java.util.StringJoiner;

/** The part of an HTTP request that all its attempts share. Keys are never in a path, which proxies normalize. */
final class Request {
    private final String path;
    private final String parameters; // Encoded, or empty.
    private final byte[] body; // Null for a GET.
    private String idempotencyKey;
    private Stopwatch firstAttempt; // The first that may have applied a write, or null.
    private String lastEventId;
    private boolean sendsMinIndex; // Whether the result must include all that the client has seen.
    private boolean isStale;
    private boolean isList;
    private boolean sendsTimeout = true;
    private boolean keepsConnection = true;

    private Request(String path, String parameters, String body) {
        this.path = path;
        this.parameters = parameters;
        this.body = body == null ? null : body.getBytes(UTF_8);
    }

    /** Returns a write. If the idempotency key is null, each attempt may apply it again. The wait may be null. */
    static Request propose(String command, String idempotencyKey, Duration wait) {
        Request request = new Request("/v1/propose", wait == null ? "" : "wait=" + formatDuration(wait), command);
        request.idempotencyKey = idempotencyKey;
        return request;
    }

    static Request query(String query, boolean stale) {
        return new Request("/v1/query", "", query).withStale(stale);
    }

    /** Returns a read of all keys with a prefix. */
    static Request list(String prefix, boolean stale) {
        String parameters = "key=" + URLEncoder.encode(prefix, UTF_8) + "&prefix&whole";
        Request request = new Request("/v1/kv/", parameters, null).withStale(stale);
        request.isList = true;
        return request;
    }

    /** Returns a watch of keys, which resumes after an event unless its ID is null. */
    static Request watchKeys(String key, boolean isPrefix, String lastEventId) {
        String parameters = "key=" + URLEncoder.encode(key, UTF_8) + (isPrefix ? "&watch&prefix" : "&watch");
        Request request = new Request("/v1/kv/", parameters, null);
        request.lastEventId = lastEventId;
        return request;
    }

    static Request watchQuery(String query) {
        Request request = new Request("/v1/query/watch", "q=" + URLEncoder.encode(query, UTF_8), null);
        request.sendsMinIndex = true;
        request.sendsTimeout = false;
        return request;
    }

    /**
     * Returns a request that needs neither a permission nor a leader. It leaves no connection open, because a proxy may
     * allow only one for each client.
     */
    static Request probe() {
        Request request = new Request("/healthz", "", null);
        request.sendsTimeout = false;
        request.keepsConnection = false;
        return request;
    }

    /** Returns true if a text is printable ASCII, so that it cannot end its header. */
    static boolean fitsHeader(String value) {
        return value.chars().allMatch(c -> c >= ' ' && c <= '~');
    }

    /** Sets whether a node may serve this read from its own copy, and returns it. */
    Request withStale(boolean stale) {
        isStale = stale;
        return this;
    }

    /** Returns the idempotency key, or null. */
    String idempotencyKey() {
        return idempotencyKey;
    }

    /** Records an attempt that may have applied the write. Retries state its age, as the cluster may drop the key. */
    void recordUnknownAttempt(Stopwatch attempt) {
        if (firstAttempt == null && idempotencyKey != null) {
            firstAttempt = attempt;
        }
    }

    boolean isList() {
        return isList;
    }

    boolean keepsConnection() {
        return keepsConnection;
    }

    int bodySize() {
        return body == null ? 0 : body.length;
    }

    /** Returns the bytes of one attempt, on which the node may work for {@code timeout}. The token may be null. */
    byte[] encode(NodeUrl url, String token, ClusterView cluster, Duration timeout) {
        StringBuilder head = new StringBuilder(256);
        head.append(body == null ? "GET " : "POST ").append(url.path()).append(path);
        head.append(encodeParameters(cluster, timeout)).append(" HTTP/1.1\r\n");
        appendHeader(head, "Host", url.authority());
        appendHeader(head, "Authorization", token == null ? null : "Bearer " + token);
        appendHeader(head, "Raft-Cluster", cluster.id());
        appendHeader(head, "Idempotency-Key", idempotencyKey);
        if (firstAttempt != null) {
            appendHeader(head, "Raft-Retry-Age", Long.toString(firstAttempt.elapsed().toMillis()));
        }
        appendHeader(head, "Last-Event-ID", lastEventId);
        if (body == null) {
            return head.append("\r\n").toString().getBytes(US_ASCII);
        }
        appendHeader(head, "Content-Type", "application/json");
        appendHeader(head, "Content-Length", Integer.toString(body.length));
        byte[] bytes = Arrays.copyOf(head.append("\r\n").toString().getBytes(US_ASCII), head.length() + body.length);
        System.arraycopy(body, 0, bytes, head.length(), body.length);
        return bytes;
    }

    private String encodeParameters(ClusterView cluster, Duration timeout) {
        StringJoiner joined = new StringJoiner("&", "?", "").setEmptyValue("");
        if (!parameters.isEmpty()) {
            joined.add(parameters);
        }
        if (isStale) {
            joined.add("consistency=stale");
        }
        if ((sendsMinIndex || isStale) && cluster.index() > 0) {
            joined.add("min_index=" + cluster.index());
        }
        if (sendsTimeout) {
            joined.add("timeout=" + formatDuration(timeout));
        }
        return joined.toString();
    }

    private static String formatDuration(Duration duration) {
        return Math.max(duration.toMillis(), 1) + "ms";
    }

    private static void appendHeader(StringBuilder head, String name, String value) {
        if (value != null) {
            head.append(name).append(": ").append(value).append("\r\n");
        }
    }
}
