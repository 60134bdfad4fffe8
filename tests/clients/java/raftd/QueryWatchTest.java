package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertRejected;
import static raftd.Checks.await;
import static raftd.Fault.event;
import static raftd.Fault.holdRequest;
import static raftd.Fault.respond;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The results of {@code watchQuery}. */
final class QueryWatchTest extends ClientTestCase {
    @Test
    void eachChangeOfTheResultIsDelivered() {
        String key = "a b&c+%Å😀";
        WatchReader<Result> results = new WatchReader<>(db.watchQuery(getQuery(key)));
        results.expectValue(null);
        for (String value : List.of("1", "true", "1", "\"Å\u2028\"")) {
            direct.put("other", value);
            long modified = direct.put(key, Json.parse(value));
            assertTrue(results.expectValue(value) >= modified);
        }
    }

    @Test
    void watchResumesAtItsIndexWithoutRepeatingItsResult() {
        Watch<Result> watch = db.watchQuery(getQuery("k"));
        WatchReader<Result> results = new WatchReader<>(watch);
        long index = results.expectValue(null);
        direct.put("other", 1);
        rig.forgetRequests();
        rig.inject(holdRequest().always());
        rig.disconnect();
        await("the watch to notice", () -> !watch.isConnected());
        rig.clearFaults();
        await("the watch to reconnect", watch::isConnected);
        direct.put("k", 1);
        results.expectValue("1");
        assertEquals(Long.toString(index), rig.requests("").get(0).parameter("min_index"));
    }

    @Test
    void rejectedQueryEndsItsWatchAlsoLater() {
        assertRejected("invalid_command", new WatchReader<>(db.watchQuery(Map.of("op", "none")))::join);
        String refused = "{\"status\":422,\"code\":\"invalid_command\",\"refusal\":{\"code\":\"taken\"}}";
        for (Fault fault : List.of(respond(422, refused), respond(200, event("end", refused)))) {
            WatchReader<Result> results = new WatchReader<>(db.watchQuery(getQuery("k")));
            results.expectValue(null);
            rig.inject(fault);
            rig.disconnect();
            assertEquals(Optional.of(Json.parse("{\"code\":\"taken\"}")),
                    assertRejected("invalid_command", results::join).refusal());
        }
    }

    @Test
    void watchStartsAfreshInAnotherCluster() {
        for (int i = 0; i < 20; i++) { // The new cluster will not reach this index.
            db.put("k", 1);
        }
        WatchReader<Result> results = new WatchReader<>(db.watchQuery(getQuery("k")));
        results.expectValue("1");
        rig.replaceCluster();
        results.expectValue(null);
        db.put("k", 2);
        results.expectValue("2");
    }
}
