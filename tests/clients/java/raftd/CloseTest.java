package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static raftd.Checks.assertLost;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;
import static raftd.Option.ttl;
import static raftd.WatchReader.RESET;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** What the {@code close} of a client ends. {@link LeaksTest} checks its threads and sockets. */
final class CloseTest extends ClientTestCase {
    @Test
    void closeEndsWatchesMirrorsAndWaitsWithItsCode() {
        WatchReader<Event> events = new WatchReader<>(db.watch("k"));
        WatchReader<Result> results = new WatchReader<>(db.watchQuery(getQuery("k")));
        events.expect(RESET);
        results.expectValue(null);
        Watch<Event> unread = db.watch("k");
        Mirror mirror = db.mirror("");
        direct.lock("lock", LONG_TTL);
        Background<?> waiter = Background.start(() -> db.lock("lock"));
        rig.awaitRequests(ROUND, 1);

        db.close();
        assertRejected("closed", events::join);
        assertRejected("closed", results::join);
        assertRejected("closed", () -> unread.iterator().hasNext());
        assertRejected("closed", mirror::list);
        assertRejected("closed", waiter::get);
    }

    @Test
    void eachOfSeveralClosesReturnsOnlyWhenLocksAndRegistrationsAreReleased() {
        HeldLock lock = db.lock("lock", LONG_TTL);
        Registration registration = db.register("registered", 1, LONG_TTL);
        Election election = db.elect("election", LONG_TTL);
        await("the election", election::isLeader);
        Background.getAll(Background.startMany(3, i -> {
            db.close();
            assertFalse(lock.isHeld());
            assertFalse(election.isLeader());
            assertEquals(List.of(), direct.list(""));
            return null;
        }));
        awaitLoss(lock);
        assertLost("closed", lock);
        registration.close();
        election.close();
    }

    @Test
    void closeEndsAHandshake() throws IOException {
        MockNode node = closeAfterTest(new MockNode(MockNode::endsWithReset));
        RaftdClient client = connect(node.url("https"));
        Background<?> write = Background.start(() -> client.put("k", 1));
        await("a connection", () -> node.connections() > 0);
        client.close();
        assertRejected("closed", write::get);
    }

    @Test
    void closedClientSendsNothing() {
        db.close();
        assertRejected("closed", () -> db.put("k", 1));
        assertRejected("closed", () -> db.entry("k", Option.stale()));
        assertRejected("closed", () -> increment(db, "k"));
        assertRejected("closed", () -> db.watch("k").iterator().hasNext());
        assertRejected("closed", () -> db.mirror("k"));
        assertRejected("closed", () -> db.lock("k"));
        assertRejected("closed", () -> db.elect("k"));
        assertRejected("closed", () -> db.register("k", 1));
        assertEquals(List.of(), rig.requests(""));
    }

    @Test
    void loopOfAWatchAndFunctionOfAnUpdateMayCloseTheirClient() {
        assertRejected("closed", () -> db.watch("k").forEach(event -> db.close()));
        RaftdClient client = connect(rig.urls());
        assertRejected("closed", () -> client.update("k", Long.class, 0L, n -> {
            client.close();
            return n;
        }));
        assertNull(stored("k"));
    }

    @Test
    void callbackOfALossMayCloseTheClient() {
        db.lock("other", LONG_TTL);
        CompletableFuture<Void> callback =
                db.lock("lock", ttl(Duration.ofSeconds(3))).lost().thenRun(db::close).toCompletableFuture();
        direct.delete("lock");
        await("the callback", callback::isDone);
        callback.join();
        assertNull(stored("other"));
    }

    @Test
    void callbackThatACloseCausesMayCloseTheClientAgain() {
        CompletableFuture<Void> callback = db.lock("lock", LONG_TTL).lost().thenRun(db::close).toCompletableFuture();
        Background.run(db::close).get();
        await("the callback", callback::isDone);
        callback.join();
        assertNull(stored("lock"));
    }

    @Test
    void closeAtAnyMomentLeavesNoKey() {
        for (int round = 0; round < 12; round++) {
            RaftdClient client = connect(rig.urls());
            client.elect("election", LONG_TTL);
            List<Background<?>> calls = List.of(
                    Background.start(() -> client.lock("lock", LONG_TTL)),
                    Background.start(() -> client.register("registered", 1, LONG_TTL)));
            for (int read = 0; read < round / 2; read++) { // Lets the calls get further in each round.
                stored("k");
            }
            client.close();
            await("the calls to end", () -> calls.stream().allMatch(Background::isDone));
            assertEquals(List.of(), direct.list(""));
        }
    }
}
