package raftd;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.WAIT_LIMIT;
import static raftd.Checks.await;

import java.time.Duration;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Tests that each have a cluster to themselves, with new clients, no keys and no faults. */
@Execution(ExecutionMode.CONCURRENT)
abstract class ClientTestCase {
    /** The timeout of a call that is meant to run out of time, whether or not it has sent a request. */
    static final Duration BRIEF = Duration.ofMillis(300);

    /** The timeout of a call that is meant to run out of time after a request, even on a busy machine. */
    static final Duration ONE_ATTEMPT = Duration.ofSeconds(2);

    /** A time to live that outlasts every test, and in which no renewal is due. */
    static final Option LONG_TTL = Option.ttl(Duration.ofSeconds(1000));

    /** Texts that only the requests of one step of a lock or a registration contain. */
    static final String CREATION = "\"absent\"";
    static final String ROUND = "wait=2500ms";
    static final String RENEWAL = "\"touch\"";
    static final String RELEASE = "\"delete\"";

    static final String APP_TOKEN = "secret-token-of-the-app";
    static final List<String> TOKENS = List.of("write:app/ " + APP_TOKEN);

    Rig rig;

    /** A client that reaches the nodes through the proxies. */
    RaftdClient db;

    /** A client that no fault of a proxy affects, and whose requests are not recorded. */
    RaftdClient direct;

    @RegisterExtension
    final BeforeEachCallback loan = test -> rig = RigPool.borrow(test, rigOptions());

    private final Deque<AutoCloseable> resources = new ConcurrentLinkedDeque<>();

    /** Returns the options of the rig. */
    Map<String, Object> rigOptions() {
        return Map.of("count", 1);
    }

    @BeforeEach
    final void connectClients() {
        db = connect(rig.proxied());
        direct = connect(rig.urls());
    }

    @AfterEach
    final void resetCluster() throws Exception {
        rig.disconnect(); // Drops the requests that the proxies hold.
        rig.heal();
        while (!resources.isEmpty()) {
            resources.pop().close();
        }
        await("closed clients to close their connections", () -> rig.connections() == 0);
        try (RaftdClient cleaner = builder(rig.urls()).build()) {
            cleaner.propose(Map.of("op", "delete", "prefix", "", "all", true));
        }
        rig.forgetRequests();
    }

    final <T extends AutoCloseable> T closeAfterTest(T resource) {
        resources.push(resource);
        return resource;
    }

    /** Returns a builder of clients that may do anything in the cluster. */
    final RaftdClient.Builder builder(List<String> urls) {
        RaftdClient.Builder builder = RaftdClient.builder().urls(urls.toArray(String[]::new)).timeout(WAIT_LIMIT);
        if (rigOptions().containsKey("tokens")) {
            builder.token(Rig.ADMIN_TOKEN);
        }
        return rig.authority() == null ? builder : builder.trust(rig.authority());
    }

    final RaftdClient connect(RaftdClient.Builder builder) {
        return closeAfterTest(builder.build());
    }

    final RaftdClient connect(List<String> urls) {
        return connect(builder(urls));
    }

    final RaftdClient connect(String... urls) {
        return connect(List.of(urls));
    }

    /** Returns the JSON that the cluster has for a key, or null if the key is absent. */
    final String stored(String key) {
        return direct.entry(key).map(entry -> entry.value().text()).orElse(null);
    }

    /** Counts the warnings with a text until the test ends. {@code System.Logger} writes to this root by default. */
    final AtomicInteger countWarnings(String text) {
        AtomicInteger count = new AtomicInteger();
        Handler handler = new Handler() {
            @Override
            public void publish(LogRecord entry) {
                if (entry.getLevel() == Level.WARNING && new SimpleFormatter().format(entry).contains(text)) {
                    count.incrementAndGet();
                }
            }

            @Override
            public void flush() {}

            @Override
            public void close() {}
        };
        Logger.getLogger("").addHandler(handler);
        closeAfterTest(() -> Logger.getLogger("").removeHandler(handler));
        return count;
    }

    /** Returns the keys and values of entries, as in {@code a=1 b=2}. */
    static String format(List<Entry> entries) {
        return entries.stream().map(entry -> entry.key() + "=" + entry.value().text()).collect(Collectors.joining(" "));
    }

    /** Relies on {@code awaitChange}, and so fails if that misses a change. */
    static void awaitContents(String expected, Mirror mirror) {
        for (long version = mirror.version(); !format(mirror.list()).equals(expected); version = mirror.version()) {
            assertTrue(mirror.awaitChange(version, WAIT_LIMIT), () -> "the mirror has " + format(mirror.list()));
        }
    }

    static boolean isLossSignaled(HeldLock lock) {
        return lock.lost().toCompletableFuture().isDone();
    }

    static void awaitLoss(HeldLock lock) {
        await("the loss of a lock", () -> isLossSignaled(lock));
    }

    static Map<String, Object> getQuery(String key) {
        return Map.of("op", "get", "key", key);
    }

    static Map<String, Object> setCommand(String key, Object value) {
        return Map.of("op", "set", "key", key, "value", value);
    }

    static Map<String, Object> transaction(List<Map<String, Object>> commands) {
        return Map.of("op", "txn", "then", commands);
    }

    static long increment(RaftdClient client, String key, Option... options) {
        return client.update(key, Long.class, 0L, n -> n + 1, options);
    }
}
