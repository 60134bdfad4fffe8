package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.ClientTestCase.LONG_TTL;
import static raftd.Option.idempotencyKey;
import static raftd.Option.ifModified;
import static raftd.Option.stale;
import static raftd.Option.ttl;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * The jobs of a soak, and the model that checks their results. Any call may be interrupted or run out of time, but
 * its exception must be true.
 */
final class Workload {
    private static final Option LOCK_TTL = ttl(Duration.ofSeconds(5));

    private final RaftdClient client;
    private final AtomicLong names = new AtomicLong();
    private final Set<Long> sums = ConcurrentHashMap.newKeySet();
    private final Set<Long> updates = ConcurrentHashMap.newKeySet();
    private final AtomicLong unknownUpdates = new AtomicLong();
    private final Set<String> marks = ConcurrentHashMap.newKeySet();
    private final AtomicLong transfers = new AtomicLong();
    private HeldLock lastHolder; // Guarded by this.

    Workload(RaftdClient client) {
        this.client = client;
    }

    /** Returns one job of each kind, for one thread each. */
    Map<String, Consumer<Disturbance>> newJobs() {
        return Map.of("add", this::add, "update", this::update, "mark", this::mark, "transfer", this::transfer,
                "lock", this::lock, "register", this::register, "own", newOwner(), "load", newLoader());
    }

    long transfers() {
        return transfers.get();
    }

    /** Compares the cluster with the model, once all jobs have ended. */
    void check() {
        assertEquals(sums.size(), read("app/sum"), "additions");
        assertEquals(transfers(), read(Accounts.CREDITED), "transfers");
        long unexplained = read("app/updated") - updates.size();
        assertTrue(unexplained >= 0 && unexplained <= unknownUpdates.get(), "surplus updates: " + unexplained);
        assertEquals(marks, client.list("app/marks/").stream().map(Entry::key).collect(Collectors.toSet()));
        assertEquals(List.of(), client.list("app/workers/"));
    }

    private long read(String key) {
        return client.get(key, Long.class).orElse(0L);
    }

    /** Repeats a write whose outcome is unknown. So it throws only if the write must never take effect. */
    private static <T> T settle(Disturbance disturbance, Function<Option[], T> write, Option... conditions) {
        try {
            return disturbance.apply(write, conditions);
        } catch (UnknownOutcomeException unknown) {
            Option[] options = Arrays.copyOf(conditions, conditions.length + 1);
            options[conditions.length] = idempotencyKey(unknown.idempotencyKey());
            try {
                return write.apply(options);
            } catch (RaftdException e) {
                throw new AssertionError("the repetition has failed", e);
            }
        }
    }

    private void add(Disturbance disturbance) {
        long sum = settle(disturbance, options -> client.add("app/sum", 1, options));
        assertTrue(sums.add(sum), "two additions have returned " + sum);
    }

    /** An update cannot be repeated, so only those that succeed or are rejected count exactly. */
    private void update(Disturbance disturbance) {
        try {
            long value = disturbance.apply(options -> ClientTestCase.increment(client, "app/updated", options));
            assertTrue(updates.add(value), "two updates have stored " + value);
        } catch (UnknownOutcomeException e) {
            unknownUpdates.incrementAndGet();
            throw e;
        } catch (ConflictException expected) {
            // Other updates have used up a short timeout.
        }
    }

    /** Writes a new key, which must never appear if the write is rejected. */
    private void mark(Disturbance disturbance) {
        String key = "app/marks/" + names.incrementAndGet();
        settle(disturbance, options -> client.put(key, 1, options));
        marks.add(key);
    }

    private void transfer(Disturbance disturbance) {
        settle(disturbance, options -> client.propose(Accounts.TRANSFER, options));
        transfers.incrementAndGet();
    }

    private void lock(Disturbance disturbance) {
        disturbance.apply(options -> {
            try (HeldLock lock = client.lock("app/lock", options)) {
                checkExclusion(lock);
                Result fenced = client.propose(Map.of("op", "txn",
                        "if", List.of(Map.of("key", "app/lock", "modified", lock.fence())),
                        "then", List.of(ClientTestCase.setCommand("app/fenced", lock.fence()))));
                boolean current = fenced.value().get("succeeded").orElseThrow().decode(Boolean.class);
                assertTrue(current || !lock.isHeld(), "the fence of a held lock is out of date");
                return null;
            }
        }, LOCK_TTL);
    }

    private synchronized void checkExclusion(HeldLock lock) {
        if (!lock.isHeld()) {
            return;
        }
        if (lastHolder != null) {
            assertFalse(lastHolder.isHeld(), "the lock is held twice");
            assertTrue(lock.fence() > lastHolder.fence(), "the fence has not grown");
        }
        lastHolder = lock;
    }

    private void register(Disturbance disturbance) {
        String key = "app/workers/" + names.incrementAndGet();
        Registration registration = disturbance.apply(options -> client.register(key, 1, options), LONG_TTL);
        try (registration) {
            assertTrue(client.entry(key).isPresent());
        }
    }

    /** Returns the job of a key's only writer, which always knows its version. */
    private Consumer<Disturbance> newOwner() {
        String key = "app/owned/" + names.incrementAndGet();
        AtomicLong version = new AtomicLong();
        return disturbance -> {
            Function<Option[], Optional<Entry>> read = options -> client.entry(key, options);
            assertEquals(version.get(), disturbance.apply(read, stale()).map(Entry::modified).orElse(0L));
            assertEquals(version.get(), disturbance.apply(read).map(Entry::modified).orElse(0L));
            version.set(settle(disturbance, options -> client.put(key, 1, options), ifModified(version.get())));
        };
    }

    /** Returns a job that loads a new mirror, which must be no older than the last. */
    private Consumer<Disturbance> newLoader() {
        Accounts accounts = new Accounts();
        return disturbance -> {
            try (Mirror mirror = disturbance.apply(options -> client.mirror(Accounts.PREFIX))) {
                accounts.check(mirror);
            }
        };
    }
}
