package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static raftd.Checks.assertLost;
import static raftd.Checks.await;
import static raftd.Fault.holdRequest;
import static raftd.Option.timeout;
import static raftd.Option.ttl;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** How the holder of a lock learns of its loss, and of the reason. */
final class LockLossTest extends ClientTestCase {
    /** A renewal is due after 2 s, and has almost 3 s to succeed. */
    private static final Option TTL = ttl(Duration.ofSeconds(6));

    @Test
    void rejectedRenewalLosesTheLockButDoesNotInterruptItsHolder() {
        HeldLock lock = db.lock("lock", TTL);
        direct.put("lock", "other");
        awaitLoss(lock);
        assertFalse(lock.isHeld());
        assertFalse(Thread.currentThread().isInterrupted());
        assertLost("another client has changed it", lock);
        assertEquals("\"other\"", stored("lock"));
    }

    /** Newer JDKs give the system's loader to a thread that inherits no thread-local values. */
    @Test
    void actionsOfALossSeeTheClassesOfTheApplication() {
        ClassLoader application = new ClassLoader() {};
        HeldLock lock = Background.start(() -> {
            Thread.currentThread().setContextClassLoader(application);
            return db.lock("lock", LONG_TTL);
        }).get();
        CompletableFuture<ClassLoader> seen =
                lock.lost().thenApply(unused -> Thread.currentThread().getContextClassLoader()).toCompletableFuture();
        db.close();
        await("the action", seen::isDone);
        assertEquals(application, seen.join());
    }

    @Test
    void closeDetectsALossAndDoesNotHideTheExceptionOfTheBlock() {
        Exception thrown = assertThrows(IllegalStateException.class, () -> {
            try (HeldLock lock = db.lock("lock", LONG_TTL)) {
                direct.delete("lock", Option.ifModified(lock.fence()));
                throw new IllegalStateException();
            }
        });
        assertInstanceOf(LockLostException.class, thrown.getSuppressed()[0]);
    }

    @Test
    void callerCannotCompleteTheSignal() {
        try (HeldLock lock = db.lock("lock", LONG_TTL)) {
            lock.lost().toCompletableFuture().complete(null);
            assertFalse(isLossSignaled(lock));
        }
    }

    @Test
    void callbackThatBlocksDelaysNeitherTimeoutsNorOtherSignals() {
        CompletableFuture<Void> testEnded = new CompletableFuture<>();
        closeAfterTest(() -> testEnded.complete(null));
        CompletableFuture<Void> blocked = new CompletableFuture<>();
        db.lock("a", ttl(Duration.ofSeconds(3))).lost().thenRun(() -> {
            blocked.complete(null);
            testEnded.join();
        });
        CompletableFuture<Void> other = db.lock("b", ttl(Duration.ofSeconds(4))).lost().toCompletableFuture();
        rig.inject(holdRequest().always());
        await("the callback", blocked::isDone);
        assertThrowsExactly(UnavailableException.class, Background.start(() -> db.entry("k", timeout(BRIEF)))::get);
        await("the other signal", other::isDone);
    }

    @Test
    void callbackMayUseTheClientAndCloseItsLock() {
        HeldLock lock = db.lock("lock", TTL);
        CompletableFuture<Void> callback = lock.lost().thenRun(() -> {
            db.add("n", 1);
            assertLost("", lock);
        }).toCompletableFuture();
        direct.delete("lock");
        await("the callback", callback::isDone);
        callback.join();
        assertEquals("1", stored("n"));
    }
}
