package raftd;

import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/** The changes of one key, or of all keys with a prefix. */
record KeyTopic(String key, boolean isPrefix) implements Topic<Event> {
    private static final Set<String> EVENTS = Set.of("reset", "put", "delete", "synced");

    @Override
    public Request newRequest(String lastEventId) {
        return Request.watchKeys(key, isPrefix, lastEventId);
    }

    @Override
    public boolean accepts(String event) {
        return EVENTS.contains(event);
    }

    @Override
    public Optional<Event> convert(String event, String id, Json data) {
        if (data.get("key_base64").isPresent() || data.get("value_base64").isPresent()) {
            throw new RejectedException("wrong_type", 0,
                    "the watch has a key or value that is not text; read the bytes of etcd with one of its clients",
                    null);
        }
        return Optional.of(switch (event) {
            case "reset" -> new Event.Reset();
            case "put" -> new Event.Put(Keys.parseEntry(data.string("key").orElseThrow(), data).orElseThrow());
            case "delete" -> new Event.Delete(data.string("key").orElseThrow());
            default -> new Event.Synced(data.number("index").orElseThrow());
        });
    }

    @Override
    public OptionalLong findIndex(String event, Json data) {
        return event.equals("synced") ? data.number("index") : OptionalLong.empty();
    }

    @Override
    public String describe() {
        return "the watch of the " + (isPrefix ? "prefix " : "key ") + JsonWriter.quote(key);
    }
}
