package raftd;

/** Thrown when a lock was lost before its release, so that another client may have held it meanwhile. */
public final class LockLostException extends RaftdException {
    private static final long serialVersionUID = 1L;

    LockLostException(String name, String reason) {
        super("lock_lost", 0, "lock_lost: the lock \"" + name + "\" was lost before its release: " + reason, null);
    }
}
