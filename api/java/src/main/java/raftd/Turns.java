package raftd;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;

/** Lets the calls of one client that compete for a key go one at a time, so that they do not defeat each other. */
final class Turns {
    private final Map<String, Line> lines = new HashMap<>(); // Guarded by this.

    /** The calls that have or await the turn at one key. */
    private static final class Line {
        private final CallQueue queue = new CallQueue(1);
        private int calls;
    }

    /** Runs an action in its turn at a key, and returns its result. If the wait ends earlier, runs it out of turn. */
    <T> T runInTurn(String key, Scope scope, Duration wait, Supplier<T> action) {
        Line line = join(key);
        boolean hasTurn = line.queue.enter(scope, wait);
        try {
            return action.get();
        } finally {
            if (hasTurn) {
                line.queue.leave();
            }
            leave(key, line);
        }
    }

    private synchronized Line join(String key) {
        Line line = lines.computeIfAbsent(key, unused -> new Line());
        line.calls++;
        return line;
    }

    private synchronized void leave(String key, Line line) {
        if (--line.calls == 0) {
            lines.remove(key);
        }
    }
}
