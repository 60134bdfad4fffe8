package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static raftd.Checks.assertUnknown;
import static raftd.Fault.dropRequest;
import static raftd.Fault.staySilent;
import static raftd.Option.timeout;

import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A key that lives as long as its process. */
final class RegistrationTest extends ClientTestCase {
    @Test
    void registrationCopiesItsValueAndDeletesItOnce() {
        Map<String, Integer> value = new HashMap<>(Map.of("port", 1));
        Registration registration = db.register("k", value, LONG_TTL);
        value.put("port", 2);
        registration.close();
        assertNull(stored("k"));

        direct.put("k", Map.of("port", 1));
        registration.close();
        assertEquals("{\"port\":1}", stored("k"), "a repeated close deletes nothing");
    }

    @Test
    void failedRegistrationLeavesNoKeyEvenIfItsTimeoutIsOver() {
        rig.inject(staySilent().matching("\"set\"").always());
        rig.inject(dropRequest().matching(RELEASE));
        assertUnknown("unreachable", () -> db.register("k", 1, LONG_TTL, timeout(ONE_ATTEMPT)));
        assertNull(stored("k"));
    }
}
