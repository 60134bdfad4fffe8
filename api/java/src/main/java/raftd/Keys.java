package raftd;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import raftd.Call.Response;

/** Sends the operations of {@code hashmap} whose results need an interpretation. */
final class Keys {
    private static final Set<String> BOOLEANS = Set.of("true", "false");
    private static final String NOT_FROM_HASHMAP = "the result is not one of the state machine hashmap";

    /**
     * A key as a read has found it.
     *
     * @param entry its value is a {@linkplain Json#view view} of the response
     * @param expires whether the key has a time to live
     */
    record Found(Entry entry, boolean expires) {}

    private Keys() {}

    /** Reads a key. Returns empty if it is absent. */
    static Optional<Found> read(Call call, String key, boolean stale) {
        Json result = call.query(Operations.get(key), stale).result();
        if (!findFlag(result, "found").orElseThrow(Keys::unexpectedResult)) {
            return Optional.empty();
        }
        Entry entry = viewEntry(key, result).orElseThrow(Keys::unexpectedResult);
        return Optional.of(new Found(entry, result.get("expires_ms").isPresent()));
    }

    /** Reads the keys with a prefix. */
    static List<Entry> list(Call call, String prefix, boolean stale) {
        List<Entry> entries = new ArrayList<>();
        Json items = call.list(prefix, stale).result();
        if (items.isNull()) {
            throw unexpectedResult();
        }
        for (Json item : items.elements()) {
            Optional<Entry> entry = item.string("key").flatMap(key -> parseEntry(key, item));
            entries.add(entry.orElseThrow(Keys::unexpectedResult));
        }
        return Collections.unmodifiableList(entries);
    }

    /** Applies a command if its key has a version. Returns its log index, or empty if the key has another version. */
    static OptionalLong proposeIf(Call call, Map<String, Object> command, long version, String idempotencyKey) {
        Response response = call.propose(Operations.ifVersion(command, version), idempotencyKey);
        return hasSucceeded(response) ? OptionalLong.of(response.index()) : OptionalLong.empty();
    }

    /** Returns the error for a key that lacks the required version. */
    static ConflictException conflict(String key, long version) {
        String problem = version == 0 ? " exists" : " does not have the version " + version;
        return new ConflictException("the key " + JsonWriter.quote(key) + problem);
    }

    /** Returns whether the condition of a transaction has held. */
    static boolean hasSucceeded(Response response) {
        return requireFlag(response, "succeeded");
    }

    /** Returns a member of a command's result, which must be a boolean. */
    static boolean requireFlag(Response response, String member) {
        return findFlag(response.result(), member).orElseThrow(() -> unexpectedResult(response));
    }

    /** Returns a member of a command's result, which must be an integer. */
    static long requireNumber(Response response, String member) {
        return response.result().number(member).orElseThrow(() -> unexpectedResult(response));
    }

    /** Returns the entry that an object describes, or empty if that lacks a member. */
    static Optional<Entry> parseEntry(String key, Json object) {
        return viewEntry(key, object).map(Keys::detach);
    }

    /** Returns an equal entry that does not keep its response in memory. */
    static Entry detach(Entry entry) {
        return new Entry(entry.key(), entry.value().detach(), entry.modified());
    }

    private static Optional<Entry> viewEntry(String key, Json object) {
        long modified = object.number("modified").orElse(0);
        return object.view("value").filter(value -> modified > 0).map(value -> new Entry(key, value, modified));
    }

    /** Returns the decoded value, or empty if there is no entry or its value is JSON's null. */
    static <T> Optional<T> decodeValue(Optional<Entry> entry, Class<T> type) {
        return entry.map(Entry::value).filter(value -> !value.isNull()).map(value -> value.decode(type));
    }

    private static Optional<Boolean> findFlag(Json object, String member) {
        return object.get(member).map(Json::text).filter(BOOLEANS::contains).map(Boolean::valueOf);
    }

    static RejectedException unexpectedResult() {
        return new RejectedException("wrong_type", 0, NOT_FROM_HASHMAP, null);
    }

    private static ResultOmittedException unexpectedResult(Response applied) {
        return new ResultOmittedException(
                "wrong_type", "the command was applied at index " + applied.index() + ", but " + NOT_FROM_HASHMAP);
    }
}
