package raftd;

import java.io.IOException;
import java.time.Duration;
import java.util.Optional;

/** The reason why one attempt has failed. It never leaves the package. */
@SuppressWarnings("serial")
final class Failure extends Exception {
    private static final String BAD_CERTIFICATE = "bad_certificate";
    private static final String BAD_RESPONSE = "bad_response";
    private static final String UNREACHABLE = "unreachable";

    private static final int UNAUTHORIZED = 401;
    private static final int FORBIDDEN = 403;
    private static final int UNPROCESSABLE = 422;
    private static final int TOO_MANY_REQUESTS = 429;
    private static final int INSUFFICIENT_STORAGE = 507;

    /** The effect of an attempt on a write. */
    enum Outcome {
        /** This attempt has not applied the write. */
        REJECTED,
        /** This attempt may have applied the write. */
        UNKNOWN,
        /** The log holds a rejection, which settles all attempts. */
        RECORDED
    }

    private final String code;
    private final int status; // 0 unless a node has responded with an error.
    private final Outcome outcome;
    private Json refusal;
    private Duration retryAfter = Duration.ZERO;

    private Failure(String code, String detail, int status, Outcome outcome, IOException cause) {
        super(detail, cause, false, false);
        this.code = code;
        this.status = status;
        this.outcome = outcome;
    }

    /** Returns the failure for an error of the network, before or after a byte of the request was sent. */
    static Failure ofConnection(NodeUrl url, String reason, IOException cause, boolean sent) {
        return new Failure(UNREACHABLE, url + ": " + reason, 0, sent ? Outcome.UNKNOWN : Outcome.REJECTED, cause);
    }

    /** Returns the failure for a handshake that the client itself has ended. */
    static Failure ofCertificate(NodeUrl url, String reason, IOException cause) {
        return new Failure(BAD_CERTIFICATE, url + ": " + reason, 0, Outcome.REJECTED, cause);
    }

    /** Returns the failure for a success that raftd would not send. */
    static Failure ofBadResponse(NodeUrl url) {
        return new Failure(BAD_RESPONSE, url + ": the response is not from raftd", 0, Outcome.UNKNOWN, null);
    }

    /** Returns the failure for a status other than 200. The body of a proxy's error has none of the members. */
    static Failure ofResponse(NodeUrl url, HttpResponse response, Json problem) {
        int status = response.status();
        Outcome outcome = decideOutcome(status, problem);
        Failure failure = ofProblem(problem, status, outcome).orElseGet(
                () -> new Failure(BAD_RESPONSE, url + " responded with the status " + status, status, outcome, null));
        response.header("Retry-After")
                .filter(seconds -> seconds.matches("[0-9]{1,6}"))
                .ifPresent(seconds -> failure.retryAfter = Duration.ofSeconds(Long.parseLong(seconds)));
        return failure;
    }

    private static Outcome decideOutcome(int status, Json problem) {
        if (status == UNPROCESSABLE && problem.isTrue("recorded")) {
            return Outcome.RECORDED;
        }
        // Without an outcome, any other status may come from a proxy that has passed the request on.
        boolean rejected = problem.string("outcome").map("rejected"::equals).orElse(status >= 300 && status < 500);
        return rejected ? Outcome.REJECTED : Outcome.UNKNOWN;
    }

    /** Returns the failure for the event that ends a stream. */
    static Failure ofEndEvent(NodeUrl url, Json problem) {
        int status = (int) problem.number("status").orElse(0);
        return ofProblem(problem, status, Outcome.REJECTED).orElseGet(() -> ofBadResponse(url));
    }

    private static Optional<Failure> ofProblem(Json problem, int status, Outcome outcome) {
        return problem.string("code").filter(code -> !code.isEmpty()).map(code -> {
            Failure failure = new Failure(code, problem.string("detail").orElse(""), status, outcome, null);
            failure.refusal = problem.get("refusal").filter(refusal -> !refusal.isNull()).orElse(null);
            return failure;
        });
    }

    Outcome outcome() {
        return outcome;
    }

    Duration retryAfter() {
        return retryAfter;
    }

    /** Returns true if a node or a proxy has responded with an error. */
    boolean hasStatus() {
        return status != 0;
    }

    /** Orders failures by how well they explain a timeout: a node's error, a bad certificate, and a dead node. */
    int rank() {
        if (hasStatus()) {
            return 2;
        }
        return isBadCertificate() ? 1 : 0;
    }

    /** Returns true if another attempt can succeed. */
    boolean isTransient() {
        if (code.equals("retry_too_late") || TrustedAuthorities.areUnusable(getCause())) {
            return false;
        }
        return !hasStatus() || isOverload() || (status >= 500 && status != INSUFFICIENT_STORAGE);
    }

    /** Returns true if the token or the state machine forbids the request. */
    boolean isDenial() {
        return status == UNAUTHORIZED || status == FORBIDDEN || status == UNPROCESSABLE;
    }

    boolean isOverload() {
        return status == TOO_MANY_REQUESTS;
    }

    boolean isUnreachable() {
        return code.equals(UNREACHABLE);
    }

    boolean isBadCertificate() {
        return code.equals(BAD_CERTIFICATE);
    }

    boolean isWrongCluster() {
        return code.equals("wrong_cluster");
    }

    /** Returns the error of a call that this failure ends. */
    RejectedException toRejection() {
        return new RejectedException(code, status, getMessage(), getCause(), refusal);
    }

    /** Returns the error of a call that has timed out after this failure. */
    UnavailableException toUnavailable() {
        return new UnavailableException(code, status, getMessage(), getCause());
    }

    @Override
    public String toString() {
        return code + ": " + getMessage();
    }
}
