package raftd;

import java.util.Optional;
import java.util.OptionalLong;

/**
 * The results of a query. It resumes by index, and drops a repeated result here. With the last ID, a node would omit
 * that result, and be as silent as one that cannot serve.
 */
final class QueryTopic implements Topic<Result> {
    private final String query;
    private String lastHash;

    /** Creates the topic of a query in JSON. */
    QueryTopic(String query) {
        this.query = query;
    }

    @Override
    public Request newRequest(String lastEventId) {
        return Request.watchQuery(query);
    }

    @Override
    public boolean accepts(String event) {
        return event.equals("result");
    }

    @Override
    public Optional<Result> convert(String event, String id, Json data) {
        Result result = new Result(data.get("result").orElseThrow(), data.number("index").orElseThrow());
        String hash = id == null ? null : id.substring(id.indexOf('-') + 1); // The ID is INDEX-HASH-CLUSTER.
        boolean isRepeated = hash != null && hash.equals(lastHash);
        lastHash = hash;
        return isRepeated ? Optional.empty() : Optional.of(result);
    }

    @Override
    public OptionalLong findIndex(String event, Json data) {
        return data.number("index");
    }

    @Override
    public String describe() {
        return "the watch of a query"; // The query may hold private data.
    }
}
