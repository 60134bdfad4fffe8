package raftd;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.WAIT_LIMIT;
import static raftd.Fault.holdRequest;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The age of a lease, from which a lock derives whether it is still held. */
final class LeaseTest extends ClientTestCase {
    /** The key's time to live may begin at any moment between the request and the response. */
    @Test
    void ageCountsFromTheRequestOfARenewalAndNotFromItsResponse() {
        List<NodeUrl> urls = List.of(NodeUrl.parse(rig.proxied().get(0)));
        Transport transport = new Transport(urls, null, null, null, WAIT_LIMIT);
        closeAfterTest(transport::close);
        Options options = new Options("lock", WAIT_LIMIT, new Option[] {LONG_TTL}, Option.Kind.TTL);
        Lease lease = new Lease(transport, "k", 1, options);
        direct.put("k", 1);
        rig.inject(holdRequest().always());
        Background<Boolean> renewal =
                Background.start(() -> lease.renew(new Call(transport, transport.scope(), WAIT_LIMIT)));
        rig.awaitRequests(RENEWAL, 1);
        Stopwatch inFlight = Stopwatch.start();
        rig.clearFaults();
        assertTrue(renewal.get());
        Duration lowerBound = inFlight.elapsed();
        assertFalse(Durations.isShorter(lease.age(), lowerBound));
    }
}
