package raftd;

import java.time.Duration;

/** Creates, runs and joins the client's own threads. */
final class Threads {
    private static final Duration RESTART_PAUSE = Duration.ofSeconds(1);

    private Threads() {}

    /** Returns an unstarted daemon thread. It inherits no thread-local values, which it could keep alive. */
    static Thread newDaemon(String name, Runnable work) {
        Thread thread = new Thread(null, work, "raftd-" + name, 0, false);
        thread.setDaemon(true);
        thread.setContextClassLoader(Thread.currentThread().getContextClassLoader()); // Newer JDKs drop this, too.
        return thread;
    }

    /**
     * Runs work, and begins it again after each error until a scope ends. An application can outlive a full heap, and
     * nothing would tell it that a thread of the client has not.
     */
    static void runWithRestarts(Scope scope, Runnable work) {
        boolean hasFailed = false;
        do {
            try {
                if (hasFailed) {
                    scope.sleep(RESTART_PAUSE); // Even this needs memory.
                }
                work.run();
                return;
            } catch (RuntimeException | Error e) {
                hasFailed = true;
                report(e);
            }
        } while (!scope.shouldStop());
    }

    private static void report(Throwable error) {
        try {
            Thread.currentThread().getUncaughtExceptionHandler().uncaughtException(Thread.currentThread(), error);
        } catch (RuntimeException | Error ignored) {
            // The JVM ignores the errors of that handler, too.
        }
    }

    /** Waits for the end of a thread. Leaves the interrupt status set if an interrupt comes before or meanwhile. */
    static void joinUninterruptibly(Thread thread) {
        boolean interrupted = false;
        while (thread.isAlive()) {
            try {
                thread.join();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
