package raftd;

import java.util.Optional;
import java.util.OptionalLong;

/**
 * The subject of one stream. It builds the request of each connection, and turns events into items.
 *
 * @param <T> the type of the items
 */
interface Topic<T> {
    /** Returns the request that resumes after an event, or that starts afresh if the ID is null. */
    Request newRequest(String lastEventId);

    /** Returns true if the topic uses events of this name. Others may come from a later version of raftd. */
    boolean accepts(String event);

    /**
     * Returns the item for an event, or empty if the caller has it already.
     *
     * @param id the last ID that the stream has sent, or null
     * @throws java.util.NoSuchElementException if the data lacks a member
     */
    Optional<T> convert(String event, String id, Json data);

    /** Returns the log index of an event that brings the stream up to date, and empty for any other. */
    OptionalLong findIndex(String event, Json data);

    /** Returns a name for logs, such as "the watch of k". */
    String describe();
}
