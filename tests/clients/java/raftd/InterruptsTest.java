package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.WAIT_LIMIT;
import static raftd.Checks.assertFails;
import static raftd.Checks.await;
import static raftd.Fault.reject;
import static raftd.Fault.staySilent;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Interrupts, which end every call, wait and watch with the code {@code canceled}, and leave the flag set. */
final class InterruptsTest extends ClientTestCase {
    /** Calls that take a key, by name. */
    private final Map<String, Function<String, ?>> reads = Map.of(
            "get", key -> db.get(key, Long.class),
            "entry", key -> db.entry(key, Option.stale()),
            "list", key -> db.list(key),
            "query", key -> db.query(getQuery(key)),
            "update", key -> increment(db, key),
            "watch", key -> db.watch(key).iterator().hasNext(),
            "watchPrefix", key -> db.watchPrefix(key).iterator().next(),
            "watchQuery", key -> db.watchQuery(getQuery(key)).iterator().hasNext(),
            "mirror", key -> db.mirror(key));

    private final Map<String, Function<String, ?>> writes = Map.of(
            "put", key -> db.put(key, 1),
            "largePut", key -> db.put(key, "x".repeat(100_000)),
            "delete", key -> db.delete(key),
            "deletePrefix", key -> db.deletePrefix(key),
            "touch", key -> db.touch(key, WAIT_LIMIT),
            "add", key -> db.add(key, 1),
            "propose", key -> db.propose(setCommand(key, 1)));

    private final Map<String, Function<String, ?>> leases = Map.of(
            "lock", key -> db.lock(key),
            "tryLock", key -> db.tryLock(key, Duration.ZERO),
            "register", key -> db.register(key, 1));

    static Stream<Named<ThreadFactory>> threads() {
        return Stream.of(
                Named.of("platform", Background.PLATFORM_THREADS), Named.of("virtual", Background.VIRTUAL_THREADS));
    }

    private static void assertCanceled(Class<? extends RaftdException> type, Background<?> call) {
        assertFails(type, "canceled", call::get);
        assertTrue(call.endedInterrupted(), "the flag is still set");
    }

    private static void assertInterruptEnds(Class<? extends RaftdException> type, Background<?> call) {
        call.interrupt();
        assertCanceled(type, call);
    }

    private static Background<?> startInterrupted(ThreadFactory threads, Callable<?> call) {
        return Background.start(threads, () -> {
            Thread.currentThread().interrupt();
            return call.call();
        });
    }

    @ParameterizedTest
    @MethodSource("threads")
    void interruptedThreadSendsNothing(ThreadFactory threads) {
        db.entry("k"); // Leaves a connection to reuse.
        for (Map<String, Function<String, ?>> calls : List.of(reads, writes, leases)) {
            for (Function<String, ?> call : calls.values()) {
                assertCanceled(RejectedException.class, startInterrupted(threads, () -> call.apply("unsent")));
            }
        }
        assertEquals(1, db.add("n", 1));
        assertEquals(List.of(), rig.requests("unsent"));
    }

    @ParameterizedTest
    @MethodSource("threads")
    void onlyAWriteThatWasSentIsUnknown(ThreadFactory threads) {
        rig.inject(staySilent().always());
        Map.of(RejectedException.class, reads, UnknownOutcomeException.class, writes).forEach((type, calls) -> {
            calls.forEach((name, call) -> {
                String key = "sent-" + name + "-";
                Background<?> waiting = Background.start(threads, () -> call.apply(key));
                rig.awaitRequests(key, 1);
                assertInterruptEnds(type, waiting);
            });
        });
    }

    @ParameterizedTest
    @MethodSource("threads")
    void writeOfAnUpdateIsUnknown(ThreadFactory threads) {
        rig.inject(staySilent().matching("txn").always());
        Background<?> update = Background.start(threads, () -> increment(db, "k"));
        rig.awaitRequests("txn", 1);
        assertInterruptEnds(UnknownOutcomeException.class, update);
    }

    @ParameterizedTest
    @MethodSource("threads")
    void pauseBetweenAttemptsEnds(ThreadFactory threads) {
        rig.inject(reject(503, "no_leader").header("Retry-After", "600").always());
        Background<?> read = Background.start(threads, () -> db.entry("k"));
        rig.awaitRequests("", 1);
        read.awaitParked();
        assertInterruptEnds(RejectedException.class, read);
    }

    @ParameterizedTest
    @MethodSource("threads")
    void writeIsRejectedInAHandshakeBecauseItWasNotSent(ThreadFactory threads) throws IOException {
        MockNode node = closeAfterTest(new MockNode(MockNode::endsWithReset));
        RaftdClient client = connect(node.url("https"));
        Background<?> write = Background.start(threads, () -> client.put("k", 1));
        await("a connection", () -> node.connections() > 0);
        assertInterruptEnds(RejectedException.class, write);
    }

    @ParameterizedTest
    @MethodSource("threads")
    void waitForAnEventEndsAndClosesItsConnection(ThreadFactory threads) {
        Watch<Event> watch = db.watch("k");
        Background<?> loop = Background.run(threads, () -> watch.forEach(event -> { }));
        await("the watch to connect", watch::isConnected);
        assertInterruptEnds(RejectedException.class, loop);
        assertFalse(watch.isConnected());
        await("the connection to close", () -> rig.connections() == 0);
    }

    @Test
    void watchDeliversNoBufferedEventToAnInterruptedThread() {
        rig.inject(Fault.respond(200, Fault.event("reset", "{}").repeat(10)));
        Semaphore events = new Semaphore(0);
        assertCanceled(RejectedException.class, Background.run(() -> db.watch("k").forEach(event -> {
            events.release();
            Thread.currentThread().interrupt();
        })));
        assertEquals(1, events.availablePermits());
    }

    @ParameterizedTest
    @MethodSource("threads")
    void waitForAChangeEndsButItsMirrorGoesOn(ThreadFactory threads) {
        Mirror mirror = db.mirror("");
        Background<?> waiting = Background.start(threads, () -> mirror.awaitChange(mirror.version(), WAIT_LIMIT));
        waiting.awaitParked();
        assertInterruptEnds(RejectedException.class, waiting);
        direct.put("k", 1);
        awaitContents("k=1", mirror);
    }

    @ParameterizedTest
    @MethodSource("threads")
    void waitForALockEndsAndLeavesItToOthers(ThreadFactory threads) {
        HeldLock holder = direct.lock("lock", LONG_TTL);
        Background<?> first = Background.start(threads, () -> db.lock("lock"));
        rig.awaitRequests(ROUND, 1);
        Background<?> second = Background.start(threads, () -> db.tryLock("lock", WAIT_LIMIT));
        Background<HeldLock> third = Background.start(threads, () -> db.lock("lock", LONG_TTL));
        rig.awaitRequests("wait=250ms", 3);
        assertInterruptEnds(RejectedException.class, second);
        assertInterruptEnds(RejectedException.class, first);
        holder.close();
        third.get().close();
    }

    @ParameterizedTest
    @MethodSource("threads")
    void acquisitionThatWasAppliedIsReleased(ThreadFactory threads) {
        rig.inject(staySilent().matching(CREATION).always());
        Background<?> acquisition = Background.start(threads, () -> db.lock("lock", LONG_TTL));
        await("the key", () -> stored("lock") != null);
        assertInterruptEnds(RejectedException.class, acquisition);
        assertNull(stored("lock"));
    }

    @ParameterizedTest
    @MethodSource("threads")
    void interruptedThreadStillReleasesWhatItCloses(ThreadFactory threads) {
        Election election = db.elect("election", LONG_TTL);
        await("the election", election::isLeader);
        RaftdClient other = connect(rig.urls());
        other.lock("other/lock", LONG_TTL);
        other.register("other/registered", 1, LONG_TTL);
        List<AutoCloseable> resources = List.of(
                db.lock("lock", LONG_TTL), db.register("registered", 1, LONG_TTL), election, db.mirror(""), other);
        for (AutoCloseable resource : resources) {
            Background<?> closing = startInterrupted(threads, () -> {
                resource.close();
                return null;
            });
            closing.get();
            assertTrue(closing.endedInterrupted(), resource::toString);
        }
        assertEquals(List.of(), direct.list(""));
    }

    @ParameterizedTest
    @MethodSource("threads")
    void releaseOutlastsAnInterruptThatArrivesDuringIt(ThreadFactory threads) {
        HeldLock lock = db.lock("lock", LONG_TTL);
        rig.inject(Fault.dropRequest().matching(RELEASE));
        Background<?> release = Background.run(threads, lock::close);
        rig.awaitRequests(RELEASE, 1);
        release.interrupt();
        release.get();
        assertNull(stored("lock"));
    }

    @ParameterizedTest
    @MethodSource("threads")
    void shutdownNowLeavesNoLockBehind(ThreadFactory threads) throws InterruptedException {
        ExecutorService executor = Executors.newCachedThreadPool(threads);
        for (int i = 0; i < 3; i++) {
            executor.submit(() -> {
                try (HeldLock lock = db.lock("lock", LONG_TTL)) {
                    while (lock.isHeld()) {
                        db.add("n", 1);
                    }
                }
            });
        }
        await("the work to begin", () -> stored("n") != null);
        executor.shutdownNow();
        assertTrue(executor.awaitTermination(WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS));
        assertNull(stored("lock"));
    }

    @ParameterizedTest
    @MethodSource("threads")
    void interruptAtAnyMomentOfALockLeavesNoKey(ThreadFactory threads) {
        int acquired = 0;
        for (long delay = 0; acquired < 10; delay += delay / 10 + 10_000) {
            Background<?> call = Background.run(threads, () -> direct.lock("lock", LONG_TTL).close());
            LockSupport.parkNanos(delay);
            call.interrupt();
            try {
                call.get();
                acquired++;
            } catch (RaftdException e) {
                assertCanceled(RejectedException.class, call);
            }
            assertNull(stored("lock"));
        }
    }

    @Test
    void callsThatAreAlwaysInterruptedStillLeaveASilentNode() {
        rig.inject(staySilent().always());
        RaftdClient client = connect(rig.proxied().get(0), rig.urls().get(0));
        await("a call to pass the silent node", () -> {
            Background<?> call = Background.start(() -> client.entry("k"));
            Checks.sleep(BRIEF);
            call.interrupt();
            try {
                call.get();
                return true;
            } catch (RejectedException e) {
                return false;
            }
        });
    }
}
