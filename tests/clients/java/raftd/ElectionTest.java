package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertLost;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;
import static raftd.Fault.dropRequest;
import static raftd.Fault.holdRequest;
import static raftd.Fault.reject;
import static raftd.Fault.staySilent;
import static raftd.Option.ttl;

import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** The competition for a lock in the background. */
final class ElectionTest extends ClientTestCase {
    @Test
    void electReturnsBeforeAnyNodeResponds() {
        rig.inject(holdRequest().always());
        Election election = db.elect("lock", LONG_TTL);
        assertFalse(election.isLeader());
        assertEquals(OptionalLong.empty(), election.fence());
        rig.clearFaults();
        await("the election", election::isLeader);
    }

    @Test
    void leaderHoldsTheLockOfItsName() {
        Election election = db.elect("lock", LONG_TTL);
        await("the election", election::isLeader);
        assertEquals(OptionalLong.of(direct.entry("lock").orElseThrow().modified()), election.fence());
        assertEquals(Optional.empty(), direct.tryLock("lock", Duration.ZERO));
        election.close();
        assertFalse(election.isLeader());
        assertNull(stored("lock"));
        election.close();
    }

    @Test
    void closeHandsOverToACandidate() {
        Election first = direct.elect("lock", LONG_TTL);
        await("the first", first::isLeader);
        long fence = first.fence().orElseThrow();
        Election second = db.elect("lock", LONG_TTL);
        rig.awaitRequests(ROUND, 1);
        assertFalse(second.isLeader());
        first.close();
        await("the second", second::isLeader);
        assertTrue(second.fence().orElseThrow() > fence);
    }

    @Test
    void leaderResignsBeforeTheNextHolderStartsAndThenCompetesAgain() {
        Election election = db.elect("lock", ttl(Duration.ofSeconds(3)));
        await("the election", election::isLeader);
        rig.inject(holdRequest().always());
        long fence;
        try (HeldLock lock = direct.lock("lock", LONG_TTL)) {
            assertFalse(election.isLeader());
            fence = lock.fence();
            rig.clearFaults();
        }
        await("the next term", () -> election.fence().orElse(0) > fence);
    }

    @Test
    void leaderThatRunsOutOfTimeLeavesItsKeyForTheRestOfItsTimeToLive() {
        // The leader resigns after 3.2 s. The witness lasts for 4 s, as the key does.
        assertKeyOutlastsWitness(dropRequest(), Duration.ofSeconds(4), Duration.ofSeconds(5));
    }

    @Test
    void leaderWhoseRenewalIsRejectedLeavesItsKeyForAFifthOfItsTimeToLive() {
        // The leader resigns after 2 s. The witness lasts for 3.2 s.
        assertKeyOutlastsWitness(reject(404, "not_found"), Duration.ofSeconds(6), Duration.ofSeconds(4));
    }

    /**
     * Lets a leader's renewals fail, and checks that it deletes its key only after an older lock without renewals has
     * run out of time. Both read the same clocks, so no delay can change that order.
     */
    private void assertKeyOutlastsWitness(Fault renewalFault, Duration leaderTtl, Duration witnessTtl) {
        HeldLock witness = db.lock("witness", ttl(witnessTtl));
        rig.inject(dropRequest().matching(RENEWAL + ",\"key\":\"witness\"").always());
        Election election = db.elect("lock", ttl(leaderTtl));
        await("the election", election::isLeader);
        rig.inject(renewalFault.matching(RENEWAL).always());
        rig.awaitRequests(RELEASE, 1);
        assertFalse(witness.isHeld());
    }

    /** The margin would protect nothing, since others can take the key already. The JVM counts a thread's waits. */
    @Test
    void leaderWhoseKeyIsMissingDoesNotWaitForIt() {
        HeldLock lock = db.lock("lock", ttl(Duration.ofSeconds(6)));
        direct.delete("lock");
        await("the loss", lock.lost().toCompletableFuture()::isDone);
        long waits = countWaitsOfThisThread();
        lock.awaitEnd();
        assertEquals(waits, countWaitsOfThisThread());
        assertLost("its key has expired", lock);
    }

    private static long countWaitsOfThisThread() {
        return ManagementFactory.getThreadMXBean().getThreadInfo(Thread.currentThread().getId()).getWaitedCount();
    }

    @Test
    void leaderOfAReplacedClusterDoesNotWaitForItsFormerKey() {
        Election election = db.elect("lock", LONG_TTL);
        await("the election", election::isLeader);
        rig.replaceCluster();
        assertRejected("wrong_cluster", () -> db.entry("k"));
        await("a term in the new cluster", () -> stored("lock") != null && election.isLeader());
    }

    @Test
    void electionGoesOnAfterAnyError() {
        direct.put("lock", "never expires");
        rig.inject(reject(401, "unauthorized"));
        Election election = db.elect("lock", LONG_TTL);
        rig.awaitRequests("\"get\"", 1);
        direct.delete("lock");
        await("the election", election::isLeader);
    }

    @Test
    void candidateThatNeverWinsLogsEachOutage() {
        String name = "lock-" + UUID.randomUUID();
        AtomicInteger warnings = countWarnings(name);
        direct.put(name, "never expires");
        db.elect(name, ttl(Duration.ofSeconds(2)));
        await("the first warning", () -> warnings.get() == 1);
        direct.put(name, "another holder", LONG_TTL);
        rig.awaitRequests(CREATION, rig.requests(CREATION).size() + 4); // A whole round has found the holder.
        rig.inject(reject(401, "unauthorized"));
        await("the second warning", () -> warnings.get() == 2);
    }

    @Test
    void closeEndsTheWaitOfACandidate() {
        HeldLock holder = direct.lock("lock", LONG_TTL);
        Election election = db.elect("lock", LONG_TTL);
        rig.awaitRequests(ROUND, 1);
        int port = rig.requests(ROUND).get(0).port();
        election.close();
        await("the connection to close", () -> !rig.clientPorts().contains(port));
        holder.close();
    }

    @Test
    void closeUndoesAnAcquisitionInProgress() {
        rig.inject(staySilent().matching(CREATION).always());
        Election election = db.elect("lock", LONG_TTL);
        await("the key", () -> stored("lock") != null);
        election.close();
        assertNull(stored("lock"));
    }

    @Test
    void closeAfterALossThrowsNothing() {
        Election election = db.elect("lock", LONG_TTL);
        await("the election", election::isLeader);
        direct.put("lock", "other");
        election.close();
        assertEquals("\"other\"", stored("lock"));
    }
}
