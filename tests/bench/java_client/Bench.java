import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.lang.management.MemoryType;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import raftd.Event;
import raftd.RaftdClient;
import raftd.Watch;

/** Measures the Java client for ../java.py, as {@code Bench puts} or {@code Bench watch EVENTS}. */
final class Bench {
    private static final int THREADS = 64;
    private static final int KEYS_PER_TRANSACTION = 1000;
    private static final String VALUE = "x".repeat(100);

    private Bench() {}

    public static void main(String[] args) throws InterruptedException, ExecutionException {
        try (RaftdClient db = RaftdClient.builder().build()) {
            if (args[0].equals("puts")) {
                measurePuts(db);
            } else {
                measureWatch(db, Integer.parseInt(args[1]));
            }
        }
    }

    /** Reads numbers of seconds until the input ends. For each, calls put for that time, and prints the rate. */
    private static void measurePuts(RaftdClient db) throws InterruptedException, ExecutionException {
        ExecutorService threads = Executors.newFixedThreadPool(THREADS);
        try (Scanner input = new Scanner(System.in)) {
            while (input.hasNextLine()) {
                System.out.println(measureRate(db, threads, Double.parseDouble(input.nextLine())));
            }
        } finally {
            threads.shutdownNow();
        }
    }

    /** Returns the calls per second. Each thread has its own key, and makes at least one call. */
    private static double measureRate(RaftdClient db, ExecutorService threads, double seconds)
            throws InterruptedException, ExecutionException {
        long start = System.nanoTime();
        List<Callable<Long>> writers = new ArrayList<>();
        for (int i = 0; i < THREADS; i++) {
            String key = "rate/" + i;
            writers.add(() -> {
                long calls = 0;
                do {
                    db.put(key, VALUE);
                    calls++;
                } while (secondsSince(start) < seconds);
                return calls;
            });
        }
        long total = 0;
        for (Future<Long> calls : threads.invokeAll(writers)) {
            total += calls.get();
        }
        return total / secondsSince(start);
    }

    private static double secondsSince(long start) {
        return (System.nanoTime() - start) / 1e9;
    }

    /** Prints the bytes of the live heap after each tenth of the events of one watch. */
    private static void measureWatch(RaftdClient db, int events) {
        List<Object> batch = new ArrayList<>();
        for (int i = 0; i < KEYS_PER_TRANSACTION; i++) {
            batch.add(Map.of("op", "set", "key", "watch/" + i, "value", VALUE));
        }
        int puts = 0;
        int written = 0;
        try (Watch<Event> watch = db.watchPrefix("watch/")) {
            for (Event event : watch) {
                if (event instanceof Event.Synced && puts >= written) {
                    written += KEYS_PER_TRANSACTION;
                    db.propose(Map.of("op", "txn", "then", batch));
                } else if (event instanceof Event.Put && ++puts % (events / 10) == 0) {
                    System.out.println(measureHeap());
                    if (puts == events) {
                        return;
                    }
                }
            }
        }
    }

    /** Returns the usage at the end of a collection. The current one would count each thread's allocation buffer. */
    private static long measureHeap() {
        List<MemoryPoolMXBean> pools = ManagementFactory.getMemoryPoolMXBeans();
        System.gc();
        return pools.stream()
                .filter(pool -> pool.getType() == MemoryType.HEAP)
                .mapToLong(pool -> pool.getCollectionUsage().getUsed())
                .sum();
    }
}
