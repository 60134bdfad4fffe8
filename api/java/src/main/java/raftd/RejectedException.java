package raftd;

import java.util.Optional;

/** Thrown when a call had no effect, and never will. */
public sealed class RejectedException extends RaftdException permits ConflictException, UnavailableException {
    private static final long serialVersionUID = 1L;

    private final transient Json refusal;

    RejectedException(String code, int status, String detail, Throwable cause) {
        this(code, status, detail, cause, null);
    }

    RejectedException(String code, int status, String detail, Throwable cause, Json refusal) {
        super(code, status, code + ": " + detail, cause);
        this.refusal = refusal;
    }

    private RejectedException(RejectedException original) {
        super(original.code(), original.status(), original.getMessage(), original.getCause());
        refusal = original.refusal;
    }

    /** Returns the same error with the stack of the current thread, for a reason that many callers receive. */
    final RejectedException copy() {
        return new RejectedException(this);
    }

    /**
     * Returns the reason that the handler of a service gave for rejecting a command or query.
     *
     * @return an object that may have the members {@code code} and {@code data}; empty for any other rejection
     */
    public final Optional<Json> refusal() {
        return Optional.ofNullable(refusal);
    }
}
