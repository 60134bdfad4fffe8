package raftd;

/** Thrown when a call fails. The subclass shows whether the call took effect. */
public abstract sealed class RaftdException extends RuntimeException
        permits RejectedException, UnknownOutcomeException, ResultOmittedException, LockLostException {
    private static final long serialVersionUID = 1L;

    /** The stable name of the error. */
    private final String code;

    /** The HTTP status, or 0. */
    private final int status;

    RaftdException(String code, int status, String message, Throwable cause) {
        super(message, cause);
        this.code = code;
        this.status = status;
    }

    /**
     * Returns a stable name for programs. The manual's page of errors lists them.
     *
     * @return the code, such as {@code no_leader} or {@code canceled}
     */
    public final String code() {
        return code;
    }

    /**
     * Returns the HTTP status of a node's error.
     *
     * @return the status, or 0 if the error is not a node's response
     */
    public final int status() {
        return status;
    }
}
