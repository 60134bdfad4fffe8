package raftd;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/** The work that the closing of a client waits for: its threads, and the calls that may have a key to delete. */
final class Tasks {
    private final Scope scope;
    private final Lock lock = new ReentrantLock();
    private final Condition idle = lock.newCondition();
    private final Set<Thread> threads = new HashSet<>(); // Guarded by lock.
    private int calls; // Guarded by lock.

    /** Creates the tasks of a scope. Each must end soon after its cancellation. */
    Tasks(Scope scope) {
        this.scope = scope;
    }

    /** Runs a call in the current thread, and returns its result. Rejects it if the scope is canceled. */
    <T> T run(Supplier<T> call) {
        lock.lock();
        try {
            if (scope.isCanceled()) {
                throw scope.explainStop();
            }
            calls++;
        } finally {
            lock.unlock();
        }
        try {
            return call.get();
        } finally {
            endCall();
        }
    }

    private void endCall() {
        lock.lock();
        try {
            if (--calls == 0) {
                idle.signalAll();
            }
        } finally {
            lock.unlock();
        }
    }

    /** Starts a thread, and returns it. Only a call inside {@link #run} may do so. */
    Thread start(String name, Runnable work) {
        Thread thread = Threads.newDaemon(name, () -> {
            try {
                work.run();
            } finally {
                forgetCurrentThread();
            }
        });
        lock.lock();
        try {
            thread.start();
            threads.add(thread);
        } finally {
            lock.unlock();
        }
        return thread;
    }

    /** Starts a thread as {@link #start} does. Until its owner ends, it begins the work again after an error. */
    Thread startWithRestarts(String name, Scope owner, Runnable work) {
        return start(name, () -> Threads.runWithRestarts(owner, work));
    }

    private void forgetCurrentThread() {
        lock.lock();
        try {
            if (!scope.isCanceled()) { // Otherwise close joins it.
                threads.remove(Thread.currentThread());
            }
        } finally {
            lock.unlock();
        }
    }

    /** Cancels the scope, and waits for all tasks. */
    void close() {
        scope.cancel();
        List<Thread> running;
        lock.lock();
        try {
            while (calls > 0) {
                idle.awaitUninterruptibly();
            }
            running = List.copyOf(threads);
        } finally {
            lock.unlock();
        }
        running.forEach(Threads::joinUninterruptibly);
    }
}
