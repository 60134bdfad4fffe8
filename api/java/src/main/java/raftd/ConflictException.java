package raftd;

/** Thrown when the condition of a write did not hold. */
public final class ConflictException extends RejectedException {
    private static final long serialVersionUID = 1L;

    ConflictException(String detail) {
        super("condition_failed", 0, detail, null);
    }
}
