package raftd;

/**
 * Thrown when a write was applied, but its result is not available: the cluster has not kept it for a retry, or it is
 * not what the call expects.
 */
public final class ResultOmittedException extends RaftdException {
    private static final long serialVersionUID = 1L;

    ResultOmittedException(String code, String detail) {
        super(code, 0, code + ": " + detail, null);
    }
}
