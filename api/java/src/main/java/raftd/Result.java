package raftd;

/**
 * The result of a command or query.
 *
 * @param value what the state machine has returned
 * @param index the log index of the command, or of the state that the query has read
 */
public record Result(Json value, long index) {}
