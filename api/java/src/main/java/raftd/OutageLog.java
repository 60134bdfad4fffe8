package raftd;

import java.lang.System.Logger.Level;
import java.time.Duration;

/** Logs the failures of an activity that keeps retrying: once if they last, and once when it has recovered. */
final class OutageLog {
    private static final System.Logger LOGGER = System.getLogger("raftd");

    private final String subject;
    private final Duration tolerance;
    private Deadline warning; // Null while the activity works.
    private boolean hasWarned;

    /** Creates the log of a subject such as "the watch of k", which ignores outages shorter than a tolerance. */
    OutageLog(String subject, Duration tolerance) {
        this.subject = subject;
        this.tolerance = tolerance;
    }

    void recordFailure(String reason) {
        if (warning == null) {
            warning = Deadline.after(tolerance);
        }
        if (!hasWarned && warning.hasPassed()) {
            hasWarned = true;
            LOGGER.log(Level.WARNING, () -> subject + " is failing, and keeps retrying: " + reason);
        }
    }

    void recordSuccess() {
        if (hasWarned) {
            LOGGER.log(Level.INFO, () -> subject + " works again");
        }
        warning = null;
        hasWarned = false;
    }
}
