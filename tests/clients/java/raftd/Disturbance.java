package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Gives the calls of one thread short timeouts and interrupts at random moments. */
final class Disturbance {
    /** An interrupt that cannot arrive after its withdrawal. */
    private static final class Interrupt implements Runnable {
        private final Thread thread = Thread.currentThread();
        private boolean withdrawn;
        private boolean delivered;

        @Override
        public synchronized void run() {
            if (!withdrawn) {
                thread.interrupt();
                delivered = true;
            }
        }

        /** Returns whether the interrupt was delivered. */
        synchronized boolean withdraw() {
            withdrawn = true;
            return delivered;
        }
    }

    private final Random random;
    private final ScheduledExecutorService timer;

    Disturbance(long seed, ScheduledExecutorService timer) {
        this.random = new Random(seed);
        this.timer = timer;
    }

    /**
     * Runs a call, which gets the options and perhaps a timeout. Checks that it neither swallows nor invents an
     * interrupt, and clears the flag.
     */
    <T> T apply(Function<Option[], T> call, Option... options) {
        long micros = 50L << random.nextInt(14);
        List<Option> all = new ArrayList<>(List.of(options));
        Interrupt interrupt = new Interrupt();
        Future<?> scheduled = null;
        switch (random.nextInt(3)) {
            case 0 -> all.add(Option.timeout(Duration.ofMillis(1 + micros / 1000)));
            case 1 -> scheduled = timer.schedule(interrupt, micros, TimeUnit.MICROSECONDS);
            default -> { }
        }
        try {
            return call.apply(all.toArray(Option[]::new));
        } catch (RaftdException e) {
            assertTrue(interrupt.withdraw() || !e.code().equals("canceled"), e::toString);
            throw e;
        } finally {
            if (scheduled != null) {
                scheduled.cancel(false);
            }
            assertEquals(interrupt.withdraw(), Thread.interrupted(), "the interrupt flag");
        }
    }
}
