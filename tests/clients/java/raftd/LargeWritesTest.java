package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static raftd.Checks.assertRejected;
import static raftd.Fault.holdRequest;
import static raftd.Option.timeout;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Large writes take turns, since they would all time out if they shared a slow link. */
final class LargeWritesTest extends ClientTestCase {
    /** Two writes of this value exceed the initial limit. */
    private static final String VALUE = "x".repeat(Window.INITIAL_LIMIT * 2 / 3);

    @Test
    void largeWriteWaitsForAnEarlierOneButASmallWriteDoesNot() {
        rig.inject(holdRequest().matching("first").always());
        Background<Long> first = Background.start(() -> db.put("first", VALUE));
        rig.awaitRequests("first", 1);
        Background<Long> second = Background.start(() -> db.put("second", VALUE, timeout(Duration.ofMinutes(10))));
        second.awaitParked();
        db.put("small", 1);
        second.interrupt();
        assertRejected("canceled", second::get);
        assertEquals(List.of(), rig.requests("second"));
        rig.clearFaults();
        first.get();
        db.put("second", VALUE);
    }
}
