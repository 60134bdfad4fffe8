package raftd;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.await;
import static raftd.WatchReader.RESET;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.api.parallel.Isolated;

/** The threads and sockets of a client, of which none may outlive it. */
@Isolated
@Execution(ExecutionMode.SAME_THREAD)
final class LeaksTest extends ClientTestCase {
    @Test
    void closeEndsAllThatTheCallerHasLeftOpen() throws IOException {
        Leaks leaks = new Leaks();
        RaftdClient client = connect(rig.proxied().get(0), rig.urls().get(0)); // With a choice, it probes.
        Background.getAll(Background.startMany(10, i -> client.add("n", 1)));
        new WatchReader<>(client.watch("k")).expect(RESET);
        client.watchQuery(getQuery("k")).iterator().next(); // No thread reads this stream any further.
        client.mirror("");
        client.register("registered", 1, LONG_TTL);
        client.lock("lock", LONG_TTL);
        client.elect("lock");
        await("the election", client.elect("election", LONG_TTL)::isLeader);
        rig.inject(Fault.staySilent().matching("pending").always());
        Background.start(() -> client.put("pending", 1));
        rig.awaitRequests("pending", 1);

        List<Thread> threads = leaks.list().stream().filter(Thread.class::isInstance).map(Thread.class::cast).toList();
        assertFalse(threads.isEmpty());
        assertTrue(threads.stream().allMatch(Thread::isDaemon), threads::toString);
        client.close();
        leaks.awaitNone();
    }

    @Test
    void failedConnectionsAndHandshakesLeaveNoSocket() throws IOException {
        Leaks leaks = new Leaks();
        try (MockNode closing = new MockNode(socket -> { }); MockNode silent = new MockNode(MockNode::endsWithReset)) {
            for (String url : List.of(rig.deadUrl(), closing.url(), closing.url("https"), silent.url("https"))) {
                try (RaftdClient client = builder(List.of(url)).timeout(BRIEF).build()) {
                    assertThrows(RaftdException.class, () -> client.mirror(""));
                }
            }
        }
        leaks.awaitNone();
    }

    @Test
    void openClientDoesNotGrowWithWhatItHasClosed() throws IOException {
        int rounds = 40;
        Leaks leaks = new Leaks();
        for (int i = 0; i < rounds; i++) {
            direct.lock("lock", LONG_TTL).close();
            direct.register("registered", 1, LONG_TTL).close();
            direct.elect("election", LONG_TTL).close();
            direct.mirror("").close();
            try (Watch<Event> watch = direct.watch("k")) {
                watch.iterator().next();
            }
        }
        Checks.awaitWithin(Leaks.LIMIT, "few threads and sockets", () -> leaks.list().size() < rounds / 2);
    }
}
