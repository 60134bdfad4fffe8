package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static raftd.Checks.assertRejected;
import static raftd.Option.ifAbsent;

import com.google.gson.Gson;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** The read, change and conditional write of {@code update}. */
final class UpdateTest extends ClientTestCase {
    /** A value that a function can change in place. */
    static final class Tally {
        int count;
    }

    private RaftdClient connectWithGson() {
        Gson gson = new Gson();
        return connect(builder(rig.urls()).codec(Codec.of(gson::toJson, gson::fromJson)));
    }

    @Test
    void failsIfTheOldValueDoesNotSurviveItsType() {
        RaftdClient client = connectWithGson();
        direct.put("k", Map.of("count", 1, "owner", "ada"));
        assertRejected("lossy_update", () -> client.update("k", Tally.class, new Tally(), tally -> tally));
        assertEquals("{\"count\":1,\"owner\":\"ada\"}", stored("k"));
        for (String number : List.of("0.1234567890123456789", "9007199254740993", "1e-400")) {
            direct.put("k", Json.parse(number));
            assertRejected("lossy_update", () -> client.update("k", Double.class, 0.0, n -> n));
            direct.put("k", Json.parse("[" + number + "]"));
            assertRejected("lossy_update", () -> client.update("k", double[].class, new double[0], n -> n));
            client.update("k", List.class, List.of(), list -> list);
        }
    }

    @Test
    void acceptsHarmlessDifferences() {
        RaftdClient client = connectWithGson();
        for (String text : List.of("{}", "{ \"count\" : 1.0 }", "{\"count\":1e2,\"note\":null}")) {
            direct.put("k", Json.parse(text));
            client.update("k", Tally.class, new Tally(), tally -> tally);
        }
        direct.put("k", Json.parse("0.10000000000000001"));
        assertEquals(0.1, client.update("k", Double.class, 0.0, n -> n));
        Json time = Json.parse("\"2030-01-02T03:04:05.600+00:00\"");
        assertEquals(Optional.empty(), RoundTrip.findLoss(time, Json.parse("\"2030-01-02T03:04:05.6Z\"")));
    }

    @Test
    void eachTryGetsANewCopyEvenOfTheInitialValue() {
        Tally initial = new Tally();
        List<Integer> seen = new ArrayList<>();
        Tally result = connectWithGson().update("k", Tally.class, initial, tally -> {
            seen.add(tally.count);
            switch (seen.size()) {
                case 1 -> direct.put("k", Map.of("count", 10));
                case 2 -> direct.delete("k");
                case 3 -> direct.put("k", Map.of("count", 20));
                default -> { }
            }
            tally.count++;
            return tally;
        });
        assertEquals(List.of(0, 10, 0, 20), seen);
        assertEquals(0, initial.count);
        assertEquals(21, result.count);
        assertEquals("{\"count\":21}", stored("k"));
    }

    @Test
    void untypedValueKeepsNullAndItsDigits() {
        for (String json : List.of("null", "1152921504606846977", "{\"a\":1.10}")) {
            direct.put("k", Json.parse(json));
            db.update("k", Object.class, "initial", old -> Arrays.asList(old, true));
            assertEquals("[" + json + ",true]", stored("k"));
        }
    }

    @Test
    void exceptionOfTheFunctionPassesUnchangedEvenIfItIsAConflict() {
        direct.put("taken", 1);
        RuntimeException conflict = assertThrows(ConflictException.class, () -> direct.put("taken", 1, ifAbsent()));
        for (RuntimeException thrown : List.of(new IllegalStateException(), conflict)) {
            AtomicInteger calls = new AtomicInteger();
            assertSame(thrown, assertThrows(RuntimeException.class, () -> db.update("k", Long.class, 0L, n -> {
                calls.incrementAndGet();
                throw thrown;
            })));
            assertEquals(1, calls.get());
        }
        assertNull(stored("k"));
    }

    @Test
    void resultThatIsNoJsonIsNotStored() {
        assertThrows(IllegalArgumentException.class, () -> db.update("k", Double.class, 0.0, n -> n / n));
        assertNull(stored("k"));
    }

    @Test
    void keyThatExpiresNeedsATtlBecauseAWriteWouldMakeItPermanent() {
        direct.put("k", 1, LONG_TTL);
        assertEquals(2, increment(db, "k", LONG_TTL));
        assertRejected("ttl_required", () -> increment(db, "k"));
        assertEquals("2", stored("k"));
    }
}
