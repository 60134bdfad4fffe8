package raftd;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.Delayed;
import org.junit.jupiter.api.Test;

/** The timer of a client. */
final class WatchdogTest {
    /**
     * A thread may be preempted between computing the time of its timeout and adding that to the queue. A second timer
     * stands for that moment.
     */
    @Test
    void overdueTimeoutComesBeforeAnEndlessOne() {
        Watchdog preempted = new Watchdog();
        Watchdog watchdog = new Watchdog();
        try {
            Scope expired = new Scope();
            Delayed overdue = (Delayed) preempted.cancelAfter(Duration.ZERO, expired);
            Checks.await("the timeout", expired::isCanceled);
            Delayed endless = (Delayed) watchdog.cancelAfter(Durations.FOREVER, new Scope());
            assertTrue(overdue.compareTo(endless) < 0);
        } finally {
            preempted.close();
            watchdog.close();
        }
    }
}
