package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertLost;
import static raftd.Checks.await;
import static raftd.Option.stale;
import static raftd.Option.timeout;
import static raftd.Option.ttl;
import static raftd.WatchReader.RESET;
import static raftd.WatchReader.putEvent;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Locks and streams in a cluster whose leader fails. */
final class FailoverTest extends ClientTestCase {
    @Override
    Map<String, Object> rigOptions() {
        return Map.of("count", 3);
    }

    @Test
    void frozenLeaderCostsNoLockAndNoElection() {
        int leader = rig.leader();
        List<HeldLock> locks = IntStream.range(0, 3).mapToObj(i -> connect(rig.urlsFrom(i)).lock("lock/" + i)).toList();
        RaftdClient job = connect(rig.urlsFrom(leader));
        Election election = job.elect("election");
        Mirror config = job.mirror("config/");
        await("the election", election::isLeader);
        OptionalLong fence = election.fence();
        RaftdClient witness = connect(rig.urlsFrom((leader + 1) % 3));
        witness.put("timer", 1, ttl(Duration.ofSeconds(10))); // Outlasts a lock that is not renewed.

        rig.freeze(leader);
        witness.put("config/a", 1);
        awaitContents("config/a=1", config);
        await("the time to live to pass", () -> witness.entry("timer").isEmpty());
        assertEquals(fence, election.fence());
        for (HeldLock lock : locks) {
            assertTrue(lock.isHeld());
            lock.close();
        }
    }

    @Test
    void leaderThatIsCutOffServesOnlyStaleReads() {
        int leader = rig.leader();
        RaftdClient isolated = connect(rig.urls().get(leader));
        RaftdClient other = connect(rig.urlsFrom((leader + 1) % 3));
        Mirror mirror = connect(rig.urlsFrom(leader)).mirror("k");
        HeldLock first = isolated.lock("lock", ttl(Duration.ofSeconds(3)));

        rig.cutOff(leader);
        other.lock("lock", LONG_TTL);
        assertFalse(first.isHeld());
        other.put("k", 1);
        awaitContents("k=1", mirror);
        assertEquals(Optional.empty(), isolated.entry("k", stale()));
        assertThrowsExactly(UnavailableException.class, () -> isolated.entry("k", timeout(BRIEF)));
        rig.heal();
        assertLost("", first);
    }

    @Test
    void watchesResumeOnTheNextNode() {
        Map.<String, IntConsumer>of("stop/", rig::stop, "kill/", rig::kill).forEach((prefix, fault) -> {
            int leader = rig.leader();
            RaftdClient client = connect(rig.urlsFrom(leader));
            long old = direct.put(prefix + "old", 1);
            WatchReader<Event> events = new WatchReader<>(client.watchPrefix(prefix));
            WatchReader<Result> results = new WatchReader<>(client.watchQuery(getQuery(prefix + "new")));
            events.expect(RESET, putEvent(prefix + "old", "1", old));
            results.expectValue(null);

            fault.accept(leader);
            events.expect(putEvent(prefix + "new", "1", direct.put(prefix + "new", 1)));
            results.expectValue("1");
            rig.heal();
        });
    }
}
