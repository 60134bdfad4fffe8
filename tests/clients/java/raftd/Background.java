package raftd;

import static raftd.Checks.WAIT_LIMIT;
import static raftd.Checks.await;

import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntFunction;
import java.util.stream.IntStream;

/** A call in a thread of its own. */
final class Background<T> {
    static final ThreadFactory PLATFORM_THREADS = task -> {
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        return thread;
    };

    /** Virtual threads where the JDK has them, and platform threads elsewhere. */
    static final ThreadFactory VIRTUAL_THREADS = findVirtualThreads();

    private final CompletableFuture<T> result = new CompletableFuture<>();
    private final Thread thread;
    private volatile boolean endedInterrupted;

    private Background(ThreadFactory threads, Callable<T> call) {
        thread = threads.newThread(() -> {
            try {
                T value = call.call();
                endedInterrupted = Thread.currentThread().isInterrupted();
                result.complete(value);
            } catch (Exception | AssertionError e) {
                endedInterrupted = Thread.currentThread().isInterrupted();
                result.completeExceptionally(e);
            }
        });
    }

    static <T> Background<T> start(Callable<T> call) {
        return start(PLATFORM_THREADS, call);
    }

    static <T> Background<T> start(ThreadFactory threads, Callable<T> call) {
        Background<T> background = new Background<>(threads, call);
        background.thread.start();
        return background;
    }

    static Background<Void> run(Runnable call) {
        return run(PLATFORM_THREADS, call);
    }

    static Background<Void> run(ThreadFactory threads, Runnable call) {
        return start(threads, () -> {
            call.run();
            return null;
        });
    }

    /** Starts a call for each number below {@code count}, in both kinds of threads. */
    static <T> List<Background<T>> startMany(int count, IntFunction<T> call) {
        return IntStream.range(0, count)
                .mapToObj(i -> start(i % 2 == 0 ? PLATFORM_THREADS : VIRTUAL_THREADS, () -> call.apply(i)))
                .toList();
    }

    static <T> List<T> getAll(List<Background<T>> calls) {
        return calls.stream().map(Background::get).toList();
    }

    /** Waits for the call, and returns its result or throws its unchecked exception. */
    T get() {
        try {
            return result.get(WAIT_LIMIT.multipliedBy(3).toSeconds(), TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof RuntimeException unchecked) {
                throw unchecked;
            }
            throw new AssertionError(e.getCause());
        } catch (InterruptedException | TimeoutException e) {
            AssertionError stuck = new AssertionError("still waiting for the call with this stack", e);
            stuck.setStackTrace(thread.getStackTrace());
            throw stuck;
        }
    }

    boolean isDone() {
        return result.isDone();
    }

    /** Waits until the thread is parked, as in a queue. A platform thread that waits for a socket is not. */
    void awaitParked() {
        await("a thread to wait", () -> {
            Thread.State state = thread.getState();
            return state == Thread.State.WAITING || state == Thread.State.TIMED_WAITING;
        });
    }

    void interrupt() {
        thread.interrupt();
    }

    /** Returns whether the thread's interrupt flag was set when the call ended. */
    boolean endedInterrupted() {
        return endedInterrupted;
    }

    private static ThreadFactory findVirtualThreads() {
        if (Runtime.version().feature() < 21) {
            return PLATFORM_THREADS;
        }
        try {
            Object builder = Thread.class.getMethod("ofVirtual").invoke(null);
            return (ThreadFactory) Class.forName("java.lang.Thread$Builder").getMethod("factory").invoke(builder);
        } catch (ReflectiveOperationException e) {
            throw new AssertionError(e);
        }
    }
}
