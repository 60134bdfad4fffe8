package raftd;

/** Thrown when no node served a call in time. The code is that of the failure that best explains why. */
public final class UnavailableException extends RejectedException {
    private static final long serialVersionUID = 1L;

    UnavailableException(String code, int status, String detail, Throwable cause) {
        super(code, status, detail, cause);
    }
}
