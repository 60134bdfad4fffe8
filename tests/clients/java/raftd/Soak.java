package raftd;

import static raftd.Checks.assertRejected;
import static raftd.Checks.awaitWithin;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/** The threads that run a {@link Workload} on one client, and follow its transfers with each kind of stream. */
final class Soak implements AutoCloseable {
    /** The timeout of calls that must succeed, whatever faults they meet. */
    static final Duration PATIENT = Checks.WAIT_LIMIT.multipliedBy(2);

    private static final int THREADS_PER_JOB = 4;
    private static final Duration PAUSE = Duration.ofMillis(50);

    private final RaftdClient client;
    private final Workload workload;
    private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    private final Map<String, AtomicLong> successes = new TreeMap<>();
    private final List<Background<Void>> callers = new ArrayList<>();
    private final List<Background<Void>> streams = new ArrayList<>();
    private final List<Accounts> views = List.of(new Accounts(), new Accounts(), new Accounts());
    private volatile boolean stopping;

    /** Starts the threads. The soak closes the client. */
    Soak(RaftdClient client, Random random) {
        this.client = client;
        workload = new Workload(client);
        streams.add(Background.run(() -> views.get(0).followMirror(client)));
        streams.add(Background.run(() -> views.get(1).followKeys(client)));
        streams.add(Background.run(Background.VIRTUAL_THREADS, () -> views.get(2).followQuery(client)));
        for (int i = 0; i < THREADS_PER_JOB; i++) {
            for (Map.Entry<String, Consumer<Disturbance>> job : new TreeMap<>(workload.newJobs()).entrySet()) {
                AtomicLong count = successes.computeIfAbsent(job.getKey(), unused -> new AtomicLong());
                Disturbance disturbance = new Disturbance(random.nextLong(), timer);
                callers.add(Background.run(i % 2 == 0 ? Background.PLATFORM_THREADS : Background.VIRTUAL_THREADS,
                        () -> repeat(job.getValue(), disturbance, count)));
            }
        }
    }

    /** Waits until each of these jobs has succeeded a few more times. */
    void awaitProgress(Collection<String> jobs) {
        Map<String, Long> before = new TreeMap<>();
        jobs.forEach(job -> before.put(job, successes.get(job).get()));
        before.forEach((job, count) -> await("progress of " + job, () -> successes.get(job).get() > count + 2));
    }

    void awaitProgressOfAll() {
        awaitProgress(successes.keySet());
    }

    /** Stops the callers, and compares the cluster and each stream with the model. */
    void finish() {
        stopping = true;
        Background.getAll(callers);
        workload.check();
        for (Accounts view : views) {
            await("a stream to catch up", () -> view.transfers() == workload.transfers());
        }
        client.close();
        streams.forEach(stream -> assertRejected("closed", stream::get));
        System.out.println("# successes: " + successes);
    }

    @Override
    public void close() {
        stopping = true;
        client.close();
        timer.shutdownNow();
    }

    /** Waits for a condition, but throws the failure of any thread at once. */
    private void await(String what, BooleanSupplier condition) {
        awaitWithin(PATIENT, what, () -> {
            callers.stream().filter(Background::isDone).forEach(Background::get);
            streams.stream().filter(Background::isDone).forEach(Background::get);
            return condition.getAsBoolean();
        });
    }

    private void repeat(Consumer<Disturbance> job, Disturbance disturbance, AtomicLong count) {
        while (!stopping) {
            try {
                job.accept(disturbance);
                count.incrementAndGet();
            } catch (RaftdException e) {
                if (!isExcused(e)) {
                    throw e;
                }
            }
            Checks.sleep(PAUSE);
        }
    }

    /** Returns whether a disturbance or an outage explains an exception. An outage may outlast a lock. */
    private static boolean isExcused(RaftdException e) {
        return e instanceof UnavailableException || e instanceof UnknownOutcomeException
                || e instanceof LockLostException || e.code().equals("canceled");
    }
}
