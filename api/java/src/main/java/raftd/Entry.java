package raftd;

/**
 * A key with its value.
 *
 * @param key the key
 * @param value its value
 * @param modified its version, which is the log index of its last change
 */
public record Entry(String key, Json value, long modified) {}
