package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static raftd.Checks.assertUnknown;
import static raftd.Checks.await;
import static raftd.Fault.dropRequest;
import static raftd.Fault.loseResponse;
import static raftd.Fault.reject;
import static raftd.Fault.staySilent;
import static raftd.Option.timeout;
import static raftd.Option.ttl;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A key that lives as long as its process. */
final class RegistrationTest extends ClientTestCase {
    @Test
    void registrationReplacesAPredecessorIsRenewedWithoutAChangeAndDeletedAtItsEnd() {
        direct.put("k", "predecessor");
        Map<String, Integer> value = new HashMap<>(Map.of("port", 1));
        Registration registration = db.register("k", value, ttl(Duration.ofSeconds(6)));
        List<Entry> registered = direct.list("");
        assertEquals("k={\"port\":1}", format(registered));
        value.put("port", 2);
        rig.awaitRequests(RENEWAL, 2);
        assertEquals(registered, direct.list(""));
        registration.close();
        assertNull(stored("k"));

        direct.put("k", Map.of("port", 1));
        registration.close();
        assertEquals("{\"port\":1}", stored("k"), "a repeated close deletes nothing");
    }

    @Test
    void keyReturnsAfterAnOutageEvenOfRejections() {
        db.register("k", 1, ttl(Duration.ofSeconds(2)));
        rig.inject(reject(507, "storage_full").always());
        await("the key to expire", () -> stored("k") == null);
        rig.clearFaults();
        await("the key to return", () -> "1".equals(stored("k")));
    }

    @Test
    void keyReturnsInAnotherCluster() {
        db.register("k", 1, ttl(Duration.ofSeconds(2)));
        rig.replaceCluster();
        await("the key to return", () -> "1".equals(stored("k")));
    }

    @Test
    void keyOfASuccessorIsLeftAlone() {
        Registration registration = db.register("k", "old", ttl(Duration.ofSeconds(2)));
        direct.put("k", "new");
        rig.forgetRequests();
        rig.awaitRequests(CREATION, 2);
        registration.close();
        assertEquals("\"new\"", stored("k"));
    }

    @Test
    void failedRegistrationLeavesNoKey() {
        rig.inject(loseResponse());
        rig.inject(reject(507, "storage_full"));
        assertUnknown("storage_full", () -> db.register("k", 1, LONG_TTL));
        assertNull(stored("k"));
    }

    @Test
    void failedRegistrationLeavesNoKeyEvenIfItsTimeoutIsOver() {
        rig.inject(staySilent().matching("\"set\"").always());
        rig.inject(dropRequest().matching(RELEASE));
        assertUnknown("unreachable", () -> db.register("k", 1, LONG_TTL, timeout(ONE_ATTEMPT)));
        assertNull(stored("k"));
    }
}
