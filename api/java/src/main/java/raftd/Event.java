package raftd;

/** One step of a watch of keys. A caller that applies the events in order holds a copy of those keys. */
public sealed interface Event {
    /** The caller must forget its copy. The present keys follow. */
    record Reset() implements Event {}

    /**
     * A key was written.
     *
     * @param entry the key with its new value
     */
    record Put(Entry entry) implements Event {}

    /**
     * A key was deleted, or has expired.
     *
     * @param key the key
     */
    record Delete(String key) implements Event {}

    /**
     * The copy is now a complete state. Between two such events, it may have a part of a transaction.
     *
     * @param index the log index of that state
     */
    record Synced(long index) implements Event {}
}
