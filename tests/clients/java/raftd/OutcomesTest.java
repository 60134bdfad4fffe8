package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static raftd.Checks.assertFails;
import static raftd.Checks.assertRejected;
import static raftd.Checks.assertUnknown;
import static raftd.Fault.reject;
import static raftd.Fault.respond;
import static raftd.Option.ifAbsent;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The outcome after responses that only this client's own parsers and types decide. ../../networks has the others. */
final class OutcomesTest extends ClientTestCase {
    @Test
    void listThatIsTooLargeIsNotRetried() {
        rig.inject(respond(200, "").header("Content-Length", Long.toString(ParserLimits.MAX_LIST_BYTES + 1L)));
        assertRejected("too_large", () -> db.list("").iterator().hasNext());
    }

    @Test
    void invalidResponseLeavesTheOutcomeUnknown() throws IOException {
        rig.inject(reject(507, "storage_full").always());
        for (String response : List.of(
                "SSH-2.0\r\n",
                "HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n",
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n16\r\n{\"index\":1,\"result\":7}\r\n",
                MockNode.response(200, "{\"index\":\"a\"}"),
                MockNode.response(200, "{\"result\":7}"),
                MockNode.response(200, "[]"))) {
            MockNode node = closeAfterTest(new MockNode(socket -> {
                MockNode.readRequest(socket);
                MockNode.send(socket, response);
            }));
            assertUnknown("storage_full", () -> connect(node.url(), rig.proxied().get(0)).propose(1));
        }
    }

    @Test
    void resultOfAnotherStateMachineIsNoRejectionOfAWrite() {
        rig.inject(respond(200, "{\"index\":1,\"result\":[]}").always());
        assertFails(ResultOmittedException.class, "wrong_type", () -> db.add("k", 1));
        assertFails(ResultOmittedException.class, "wrong_type", () -> db.delete("k"));
        assertFails(ResultOmittedException.class, "wrong_type", () -> db.touch("k", BRIEF));
        assertFails(ResultOmittedException.class, "wrong_type", () -> db.put("k", 1, ifAbsent()));
        assertRejected("wrong_type", () -> db.entry("k"));
        assertRejected("wrong_type", () -> db.list(""));
    }

    private static Fault refuse(Map<String, Object> members) {
        Map<String, Object> body = new HashMap<>(members);
        body.putAll(Map.of("code", "invalid_command", "outcome", "rejected"));
        return respond(422, body);
    }

    @Test
    void rejectionHasTheRefusalOfAService() {
        rig.inject(refuse(Map.of("refusal", Map.of("code", "taken", "data", (1L << 60) + 1))).times(3));
        for (RejectedException e : List.of(
                assertRejected("invalid_command", () -> db.propose(1)),
                assertRejected("invalid_command", () -> db.query(1)),
                assertRejected("invalid_command", () -> db.watchQuery(1).iterator().hasNext()))) {
            Json refusal = e.refusal().orElseThrow();
            assertEquals(Optional.of(Json.parse("\"taken\"")), refusal.get("code"));
            assertEquals(Optional.of(Json.parse("1152921504606846977")), refusal.get("data"));
        }
        rig.inject(refuse(Map.of()));
        assertEquals(Optional.empty(), assertRejected("invalid_command", () -> db.propose(1)).refusal());
    }
}
