package raftd;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;

/** Limits the calls of one client that compete for a key at once. */
final class Turns {
    private final int width; // The number of calls that have a turn at each key.
    private final Map<String, Line> lines = new HashMap<>(); // Guarded by this.

    /** The calls that have or await a turn at one key. */
    private final class Line {
        private final CallQueue queue = new CallQueue(width);
        private int calls;
    }

    Turns(int width) {
        this.width = width;
    }

    /**
     * Runs an action in its turn at a key, and returns its result. If the wait ends earlier, runs it out of turn. Its
     * argument is whether it has the turn.
     */
    boolean runInTurn(String key, Scope scope, Duration wait, Predicate<Boolean> action) {
        Line line = join(key);
        boolean hasTurn = line.queue.enter(scope, wait);
        try {
            return action.test(hasTurn);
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
