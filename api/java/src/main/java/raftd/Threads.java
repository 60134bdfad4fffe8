package raftd;

/** Creates and joins the client's own threads. */
final class Threads {
    private Threads() {}

    /** Returns an unstarted daemon thread. It inherits no thread-local values, which it could keep alive. */
    static Thread newDaemon(String name, Runnable work) {
        Thread thread = new Thread(null, work, "raftd-" + name, 0, false);
        thread.setDaemon(true);
        thread.setContextClassLoader(Thread.currentThread().getContextClassLoader()); // Newer JDKs drop this, too.
        return thread;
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
