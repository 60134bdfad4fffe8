package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.ParserInputs.utf8;

import java.io.ByteArrayInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;

/** Runs the parsers in a JVM with a small heap, and on the smallest stack. */
final class ParserMemoryTest {
    private static final int HEAP_MIB = 24;
    private static final int MIB = 1 << 20;
    /** The JVM raises this to the minimum of its platform. */
    private static final long STACK_BYTES = 1;

    @Test
    void fitInASmallHeapAndStack() throws IOException, InterruptedException {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        Process process = new ProcessBuilder(java, "-Xmx" + HEAP_MIB + "m", "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path"), getClass().getName())
                .redirectErrorStream(true)
                .start();
        try {
            String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertEquals(0, process.waitFor(), output);
        } finally {
            process.destroyForcibly();
        }
    }

    public static void main(String[] args) throws Exception {
        checkNesting("[", "]", 1); // Loads the classes, which takes more stack than parsing does.
        FutureTask<Void> deep = new FutureTask<>(ParserMemoryTest::checkDepthLimit, null);
        new Thread(null, deep, "small stack", STACK_BYTES).start();
        deep.get();

        checkMembersDoNotRetainTheirResponse();
        checkReadersDoNotRetainALargeEvent();
        checkAnnouncedSizesAreNotAllocated();
    }

    private static void checkDepthLimit() {
        checkNesting("[", "]", ParserLimits.MAX_DEPTH);
        Object deepest = checkNesting("{\"a\":", "}", ParserLimits.MAX_DEPTH);
        assertTooDeep(() -> JsonWriter.encode(List.of(deepest), null));
        assertTooDeep(() -> Json.parse("[" + JsonWriter.encode(deepest, null) + "]"));
        assertTooDeep(() -> Json.parse("[".repeat(MIB)));
    }

    /** Checks the round trip of a nested value, and returns the value. */
    private static Object checkNesting(String open, String close, int depth) {
        String text = open.repeat(depth) + "1" + close.repeat(depth);
        Object value = Json.parse(text).decode(Object.class);
        assertEquals(text, JsonWriter.encode(value, null));
        return value;
    }

    private static void assertTooDeep(Runnable action) {
        Exception e = assertThrows(IllegalArgumentException.class, action::run);
        assertTrue(e.getMessage().endsWith("more than 1024 levels of nesting"), e.getMessage());
    }

    private static void checkMembersDoNotRetainTheirResponse() {
        byte[] response = utf8("{\"small\":[1],\"large\":\"" + "a".repeat(MIB) + "\"}");
        List<Json> kept = new ArrayList<>();
        for (int i = 0; i < HEAP_MIB; i++) {
            Json body = Json.parse(response, null);
            Json view = body.view("small").orElseThrow();
            kept.add(body.get("small").orElseThrow());
            kept.add(view.decode(Json.class));
            kept.add(new Call.Response(1, view).toResult().value());
        }
        kept.forEach(json -> assertEquals("[1]", json.text()));
    }

    private static void checkReadersDoNotRetainALargeEvent() throws IOException {
        byte[] body = utf8("data: " + "a".repeat(MIB) + "\n\nid: 1\n\n");
        List<EventReader> kept = new ArrayList<>();
        for (int i = 0; i < HEAP_MIB; i++) {
            kept.add(new EventReader(new ByteArrayInputStream(body)));
            assertEquals(MIB, kept.get(i).next().data().length());
        }
        for (EventReader reader : kept) {
            assertEquals("1", reader.next().id());
        }
    }

    private static void checkAnnouncedSizesAreNotAllocated() {
        int limit = ParserLimits.MAX_MESSAGE_BYTES;
        assertThrows(EOFException.class, () -> readBody("Content-Length: " + limit + "\r\n\r\nabc"));
        assertThrows(ProtocolException.class, () -> readBody("Content-Length: " + (limit + 1) + "\r\n\r\nabc"));
        assertThrows(EOFException.class, () -> readBody("Transfer-Encoding: chunked\r\n\r\nfffffff\r\nabc"));
    }

    private static void readBody(String afterStatusLine) throws IOException {
        HttpResponse.read(new ByteArrayInputStream(utf8("HTTP/1.1 200 OK\r\n" + afterStatusLine))).readBody();
    }
}
