package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static raftd.Checks.await;
import static raftd.Option.ttl;

import java.time.Duration;
import java.util.Map;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** An election in a cluster whose leader fails. */
final class FailoverTest extends ClientTestCase {
    @Override
    Map<String, Object> rigOptions() {
        return Map.of("count", 3);
    }

    @Test
    void frozenLeaderCostsNoElection() {
        int leader = rig.leader();
        RaftdClient job = connect(rig.urlsFrom(leader));
        Election election = job.elect("election");
        await("the election", election::isLeader);
        OptionalLong fence = election.fence();
        RaftdClient witness = connect(rig.urlsFrom((leader + 1) % 3));
        witness.put("timer", 1, ttl(Duration.ofSeconds(10))); // Outlasts a lock that is not renewed.

        rig.freeze(leader);
        await("the time to live to pass", () -> witness.entry("timer").isEmpty());
        assertEquals(fence, election.fence());
    }
}
