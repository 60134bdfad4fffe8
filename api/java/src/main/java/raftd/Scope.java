package raftd;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;

/**
 * Lets any thread end the waits and connections of an activity, such as a client, a watch or one attempt. Canceling a
 * scope cancels its children.
 *
 * <p>The waits also end at an interrupt. They throw nothing, and leave the interrupt status set.
 */
final class Scope {
    /** How often a long wait reads the clocks, because timers stand still while the machine is suspended. */
    static final Duration POLL_INTERVAL = Duration.ofMillis(100);

    private final Set<Hook> hooks = ConcurrentHashMap.newKeySet();
    private final Scope parent; // Null for a root.
    private volatile boolean canceled;
    private volatile Hook hookInParent;

    /** An action that runs at most once, at the cancellation. */
    final class Hook {
        private final Runnable action;

        private Hook(Runnable action) {
            this.action = action;
        }

        /** Withdraws the action. Returns false if it has run, or is about to. */
        boolean remove() {
            return hooks.remove(this);
        }

        private void run() {
            if (remove()) {
                action.run();
            }
        }
    }

    /** Creates a root. */
    Scope() {
        this(null);
    }

    private Scope(Scope parent) {
        this.parent = parent;
    }

    /** Returns a child, which this scope retains until either is canceled. */
    Scope newChild() {
        Scope child = new Scope(this);
        child.hookInParent = onCancel(child::cancel);
        return child;
    }

    /** Adds an action, which must not block. If the scope is canceled already, runs it at once. */
    Hook onCancel(Runnable action) {
        Hook hook = new Hook(action);
        hooks.add(hook);
        if (canceled) {
            hook.run();
        }
        return hook;
    }

    void cancel() {
        canceled = true;
        if (hookInParent != null) {
            hookInParent.remove();
        }
        hooks.forEach(Hook::run);
    }

    /** Returns true even before the cancellation of an ancestor has reached this scope. */
    boolean isCanceled() {
        return canceled || (parent != null && parent.isCanceled());
    }

    /** Returns true if the scope is canceled, or the current thread interrupted. */
    boolean shouldStop() {
        return isCanceled() || Thread.currentThread().isInterrupted();
    }

    /** Returns the error of a call that {@linkplain #shouldStop should stop}. */
    RejectedException explainStop() {
        return isCanceled() ? closed("client") : interrupted();
    }

    static RejectedException closed(String subject) {
        return new RejectedException("closed", 0, "the " + subject + " is closed", null);
    }

    static RejectedException interrupted() {
        return new RejectedException("canceled", 0, "the thread was interrupted", null);
    }

    /** Waits for a latch. The cancellation counts it down, too, so only this caller may wait for it. */
    void await(CountDownLatch latch, Duration timeout) {
        Hook hook = onCancel(latch::countDown);
        try {
            latch.await(NANOSECONDS.convert(timeout), NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            hook.remove();
        }
    }

    void sleep(Duration duration) {
        await(new CountDownLatch(1), duration);
    }

    /** Sleeps until a deadline by both clocks. Returns false if the caller should stop. */
    boolean sleepUntil(Deadline deadline) {
        while (!shouldStop() && !deadline.hasPassed()) {
            sleep(Durations.min(deadline.remaining(), POLL_INTERVAL));
        }
        return !shouldStop();
    }
}
