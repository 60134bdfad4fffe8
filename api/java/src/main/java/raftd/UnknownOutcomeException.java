package raftd;

/**
 * Thrown when a write may have taken effect, or still may.
 *
 * <p>It is safe to repeat the call with its {@linkplain #idempotencyKey() idempotency key}, until that expires. If
 * the repetition is rejected, the outcome of the first call is still unknown.
 */
public final class UnknownOutcomeException extends RaftdException {
    private static final long serialVersionUID = 1L;

    /** The key that identifies the write. */
    private final String idempotencyKey;

    /** The error that ended the attempts. It is not the cause, since a search of the causes would find a rejection. */
    private final RejectedException end;

    UnknownOutcomeException(String idempotencyKey, RejectedException end) {
        super(end.code(), end.status(),
                "the write with the idempotency key \"" + idempotencyKey + "\" may or may not take effect: "
                        + end.getMessage(),
                end.getCause());
        this.idempotencyKey = idempotencyKey;
        this.end = end;
    }

    /**
     * Returns the key that identifies the write.
     *
     * @return the argument for {@link Option#idempotencyKey}
     */
    public String idempotencyKey() {
        return idempotencyKey;
    }

    /** Returns the error of an acquisition. The caller never gets the lock, but its key may remain. */
    RejectedException asRejection() {
        return end;
    }
}
