package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;

/** One reader's view of two accounts. Each transfer keeps their sum at 0, and no later state may have fewer. */
final class Accounts {
    static final String PREFIX = "app/accounts/";
    static final String CREDITED = PREFIX + "a";
    static final String DEBITED = PREFIX + "b";
    static final Map<String, Object> TRANSFER = Map.of("op", "txn", "then", List.of(
            Map.of("op", "add", "key", CREDITED, "by", 1), Map.of("op", "add", "key", DEBITED, "by", -1)));

    private final AtomicLong transfers = new AtomicLong();

    /** Returns the number of transfers in the last state. */
    long transfers() {
        return transfers.get();
    }

    void check(Mirror mirror) {
        Map<String, Json> balances = new HashMap<>();
        mirror.list().forEach(entry -> balances.put(entry.key(), entry.value()));
        check(balances);
    }

    /** Checks the states of a mirror until the client is closed, as the next two methods do for watches. */
    void followMirror(RaftdClient client) {
        Mirror mirror = client.mirror(PREFIX);
        while (true) {
            long version = mirror.version();
            check(mirror);
            mirror.awaitChange(version, Checks.WAIT_LIMIT.multipliedBy(10));
        }
    }

    void followKeys(RaftdClient client) {
        Map<String, Json> balances = new HashMap<>();
        for (Event event : client.watchPrefix(PREFIX)) {
            if (event instanceof Event.Reset) {
                balances.clear();
            } else if (event instanceof Event.Put put) {
                balances.put(put.entry().key(), put.entry().value());
            } else {
                check(balances);
            }
        }
    }

    void followQuery(RaftdClient client) {
        for (Result result : client.watchQuery(Map.of("op", "list", "prefix", PREFIX))) {
            Map<String, Json> balances = new HashMap<>();
            for (Object item : result.value().get("entries").orElseThrow().decode(List.class)) {
                Map<?, ?> entry = (Map<?, ?>) item;
                balances.put((String) entry.get("key"), Json.parse(entry.get("value").toString()));
            }
            check(balances);
        }
    }

    private void check(Map<String, Json> balances) {
        Json zero = Json.parse("0");
        long credit = balances.getOrDefault(CREDITED, zero).decode(Long.class);
        assertEquals(-credit, balances.getOrDefault(DEBITED, zero).decode(Long.class), "half a transfer");
        long before = transfers.getAndSet(credit);
        assertTrue(credit >= before, () -> credit + " transfers after " + before);
    }
}
