package raftd;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;

/** The one timer of a client. Its actions must not block, and run no code of the user. */
final class Watchdog {
    /**
     * About 146 years. The executor subtracts times to compare them. With a longer delay, that can overflow, and put an
     * overdue action behind one that is never due.
     */
    private static final long MAX_DELAY_NANOS = Long.MAX_VALUE / 2;

    private final List<Thread> threads = new CopyOnWriteArrayList<>();
    private final ScheduledThreadPoolExecutor executor =
            new ScheduledThreadPoolExecutor(1, this::newThread, new ThreadPoolExecutor.DiscardPolicy());

    Watchdog() {
        executor.setRemoveOnCancelPolicy(true);
    }

    private Thread newThread(Runnable work) {
        Thread thread = Threads.newDaemon("timer", work);
        threads.add(thread);
        return thread;
    }

    /** Cancels a scope after a time, unless the caller cancels the returned future before. */
    Future<?> cancelAfter(Duration timeout, Scope scope) {
        return executor.schedule(scope::cancel, Math.min(NANOSECONDS.convert(timeout), MAX_DELAY_NANOS), NANOSECONDS);
    }

    /** Repeats an action until a scope is canceled. */
    void repeat(Duration interval, Scope scope, Runnable action) {
        long nanos = interval.toNanos();
        Future<?> repetition = executor.scheduleWithFixedDelay(action, nanos, nanos, NANOSECONDS);
        scope.onCancel(() -> repetition.cancel(false));
    }

    /** Drops all present and later actions, and waits for the end of the thread. */
    void close() {
        executor.shutdownNow();
        threads.forEach(Threads::joinUninterruptibly);
    }
}
