package raftd;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Optional;
import java.util.function.UnaryOperator;

/**
 * One call of {@link RaftdClient#update}. It reads a key, and writes the changed value if the key still has the same
 * version.
 *
 * @param <T> the type of the value
 */
final class Update<T> {
    private final Transport transport;
    private final String key;
    private final Class<T> type;
    private final Json initial;
    private final UnaryOperator<T> change;
    private final Duration ttl;
    private final Deadline deadline;
    private final ClusterView cluster;
    private T value; // That of the last try.

    Update(Transport transport, String key, Class<T> type, T initial, UnaryOperator<T> change, Options options) {
        JsonDecoder.requireDecodable(type, transport.codec());
        this.transport = transport;
        this.key = Arguments.checkKey(key);
        this.type = type;
        this.initial = Json.parse(JsonWriter.encode(initial, transport.codec()), transport.codec());
        this.change = requireNonNull(change, "change");
        ttl = options.ttl();
        deadline = Deadline.after(options.timeout());
        cluster = transport.cluster();
    }

    /** Returns the value that it has stored. After a conflict, the updates of one client take turns. */
    T run(Turns turns) {
        boolean stored = tryOnce();
        for (int conflicts = 0; !stored; conflicts++) {
            // Long pauses would let busier writers starve this one.
            Duration pause = Retry.choosePause(Math.min(conflicts / 4, 3));
            if (!Durations.isShorter(pause, deadline.remaining())) {
                throw new ConflictException("other calls kept changing " + JsonWriter.quote(key)
                        + " for " + deadline.timeout().toMillis() + " ms");
            }
            transport.scope().sleep(pause);
            // The function ahead may be stuck, or wait for this caller. So half of the time remains to go out of turn.
            stored = turns.runInTurn(key, transport.scope(), deadline.remaining().dividedBy(2), inTurn -> tryOnce());
        }
        return value;
    }

    /** Returns false if another write has come in between. */
    private boolean tryOnce() {
        Optional<Keys.Found> found = Keys.read(newCall(), key, false);
        if (ttl == null && found.filter(Keys.Found::expires).isPresent()) {
            String detail = "the key " + JsonWriter.quote(key) + " expires, and a write would make it permanent";
            throw new RejectedException("ttl_required", 0, detail + "; pass the option ttl", null);
        }
        Optional<Entry> entry = found.map(Keys.Found::entry);
        value = change.apply(entry.isPresent() ? decodeWhole(entry.get().value()) : initial.decode(type));
        long version = entry.map(Entry::modified).orElse(0L);
        return Keys.proposeIf(newCall(), Operations.set(key, value, ttl), version, Call.newUniqueId()).isPresent();
    }

    /** Decodes the stored value, and throws if writing the result back would change it. */
    private T decodeWhole(Json stored) {
        T decoded = stored.decode(type);
        Optional<String> loss = RoundTrip.findLoss(stored, Json.parse(JsonWriter.encode(decoded, transport.codec())));
        if (loss.isPresent()) {
            String detail = "in the key " + JsonWriter.quote(key) + ", " + loss.get()
                    + " does not survive decoding and encoding as " + type.getTypeName();
            throw new RejectedException("lossy_update", 0, detail + "; use a type that keeps it, such as Map", null);
        }
        return decoded;
    }

    /** Gives even the last request a whole attempt, so that mere contention does not end in an unknown outcome. */
    private Call newCall() {
        Duration least = Durations.min(deadline.timeout(), Retry.FIRST_ATTEMPT_TIMEOUT);
        return new Call(transport, transport.scope(), Durations.max(deadline.remaining(), least)).inCluster(cluster);
    }
}
