package raftd;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static raftd.Fault.holdRequest;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The window of large writes. tests/clients/networks has the scenarios that all clients share. */
final class LargeWritesTest extends ClientTestCase {
    private static final String VALUE = "x".repeat(1_000_000); // Two such writes fill the window.

    @Test
    void interruptedWritesLeaveTheWindow() {
        rig.inject(holdRequest().matching("held").always());
        List<Background<Long>> writes =
                Stream.generate(() -> Background.start(() -> db.put("held", VALUE))).limit(4).toList();
        rig.awaitRequests("held", 2);
        writes.forEach(Background::interrupt);
        writes.forEach(write -> assertThrows(RaftdException.class, write::get));
        db.put("k", VALUE);
    }
}
