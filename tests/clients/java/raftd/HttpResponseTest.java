package raftd;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.net.SocketTimeoutException;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Tests the parser of HTTP. Each character of a string here stands for one byte. */
final class HttpResponseTest {
    private static final String OK = "HTTP/1.1 200 OK\r\n";
    private static final String CHUNKED = OK + "Transfer-Encoding: chunked\r\n\r\n";
    private static final String EMPTY = "Content-Length: 0\r\n\r\n";

    private final Random random = new Random(1);

    @Test
    void readsTheStatusAndTheFields() throws IOException {
        HttpResponse response = read("HTTP/1.1 503 \u0085\r\nRAFT-Index:\t 7 \r\nVia: a\r\nvia:b\r\nX:\r\n\r\n");
        assertEquals(503, response.status());
        assertEquals(Optional.of("7"), response.header("Raft-INDEX"));
        assertEquals(Optional.of("a, b"), response.header("Via"));
        assertEquals(Optional.of(""), response.header("X"));
        assertEquals(Optional.empty(), response.header("Raft"));
    }

    @Test
    void acceptsBareLineFeedsAndNoReason() throws IOException {
        assertEquals("a", body(read("HTTP/1.1 200\nTransfer-Encoding: Chunked\n\n1\na\n0\n\n")));
    }

    @Test
    void skipsInterimResponses() throws IOException {
        HttpResponse response = read("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Hints\r\nLink: a\r\n\r\n" + OK + EMPTY);
        assertEquals(200, response.status());
        assertEquals(Optional.empty(), response.header("Link"));
    }

    @Test
    void someStatusesHaveNoBody() throws IOException {
        for (String head : List.of("HTTP/1.1 204 No Content\r\n", "HTTP/1.1 304 Same\r\nContent-Length: 4\r\n")) {
            HttpResponse response = read(head + "\r\nnext");
            assertEquals("", body(response));
            assertTrue(response.isReusable());
        }
    }

    @Test
    void isReusableOnlyAtTheEndOfTheBody() throws IOException {
        for (String text : List.of(OK + "Content-Length: 2\r\n\r\n\u00ffb", CHUNKED + "2\r\n\u00ffb\r\n0\r\n\r\n")) {
            HttpResponse response = read(text);
            assertEquals(0xFF, response.body().read());
            assertFalse(response.isReusable());
            assertEquals("b", body(response));
            assertTrue(response.isReusable());
            assertEquals(-1, response.body().read());
        }
    }

    @Test
    void isNotReusableIfTheServerCloses() throws IOException {
        String end = "Content-Length: 1\r\n\r\na";
        for (String text : List.of(OK + "Connection: x, Close\r\n" + end, "HTTP/1.0 200 OK\r\n" + end, OK + "\r\na")) {
            HttpResponse response = read(text);
            assertEquals("a", body(response));
            assertFalse(response.isReusable(), text);
        }
    }

    @Test
    void rejectsAMalformedHeader() {
        for (String line : List.of("", "SSH-2.0-OpenSSH", "HTTP/2 200", "HTTP/1.1 20", "HTTP/1.1 2000", "HTTP/1.1 099",
                "HTTP/1.1 101 Switching Protocols")) {
            assertMalformed(line + "\r\n\r\n");
        }
        for (String field : List.of("a", ": a", "a : b", "a: b\r\n c", "a: b\rc: d", "a: \0", "Content-Length:",
                "Content-Length: -1", "Content-Length: +1", "Content-Length: 9223372036854775808",
                "Content-Length: 1\r\nContent-Length: 2", "Transfer-Encoding: gzip, chunked",
                "Transfer-Encoding: chunked\r\nContent-Length: 5")) {
            assertMalformed(OK + field + "\r\n\r\n0\r\n\r\n");
        }
    }

    @Test
    void rejectsAMalformedChunk() {
        for (String size : List.of("", "-1", "+1", "0x1", "g", " 1", "1 1", "ffffffffffffffff")) {
            assertMalformed(CHUNKED + size + "\r\na\r\n0\r\n\r\n");
        }
        assertMalformed(CHUNKED + "1\r\nab\r\n0\r\n\r\n");
    }

    @Test
    void limitsTheHeader() throws IOException {
        String padding = "a".repeat(ParserLimits.MAX_HEADER_BYTES - (OK + "X:\r\n\r\n").length());
        assertEquals(Optional.of(padding), read(OK + "X:" + padding + "\r\n\r\n").header("X"));
        assertMalformed(OK + "X:a" + padding + "\r\n\r\n");
    }

    @Test
    void limitsWhatCanRepeatWithoutABody() {
        int many = ParserLimits.MAX_HEADER_BYTES;
        assertMalformed("HTTP/1.1 100 Continue\r\n\r\n".repeat(many) + OK + EMPTY);
        assertMalformed(CHUNKED + "1;" + "x".repeat(many) + "\r\na\r\n0\r\n\r\n");
        assertMalformed(CHUNKED + "0\r\n" + "a: b\r\n".repeat(many) + "\r\n");
    }

    @Test
    void doesNotLimitTheNumberOfChunks() throws IOException {
        int many = ParserLimits.MAX_HEADER_BYTES;
        assertEquals(many, read(CHUNKED + "1\r\na\r\n".repeat(many) + "0\r\n\r\n").readBody().length);
    }

    @Test
    void readsALargeBodyExactlyToItsEnd() throws IOException {
        for (int length : List.of(1 << 20, (1 << 20) + 1, 5_000_000)) {
            byte[] body = new byte[length];
            random.nextBytes(body);
            String head = OK + "Content-Length: " + length + "\r\n\r\n";
            InputStream in = new ByteArrayInputStream(bytes(head + new String(body, ISO_8859_1) + "x"));
            assertArrayEquals(body, HttpResponse.read(in).readBody());
            assertEquals('x', in.read());
        }
    }

    @Test
    void limitsTheBody() throws IOException {
        for (String text : List.of(OK + "Content-Length: 3\r\n\r\nabc", CHUNKED + "2\r\nab\r\n1\r\nc\r\n0\r\n\r\n",
                OK + "\r\nabc")) {
            assertEquals(3, read(text).readBody(3).length);
            assertThrows(ProtocolException.class, () -> read(text).readBody(2));
        }
        assertMalformed(OK + "Content-Length: " + (ParserLimits.MAX_MESSAGE_BYTES + 1) + "\r\n\r\n");
    }

    @Test
    void returnsEachByteWhenItArrivesAndReadsOnAfterATimeout() throws IOException {
        String chunks = "2;x\r\nGH\r\n1\r\nI\r\n0\r\nt: 1\r\n\r\n";
        ParserInputs.Arrivals connection = new ParserInputs.Arrivals(bytes(CHUNKED + chunks));
        connection.deliver(CHUNKED.length());
        HttpResponse response = HttpResponse.read(connection);
        byte[] buffer = new byte[100];
        for (char c : chunks.toCharArray()) {
            assertThrows(SocketTimeoutException.class, () -> response.body().read(buffer));
            connection.deliver(1);
            if (Character.isUpperCase(c)) {
                assertEquals(1, response.body().read(buffer));
                assertEquals(c, buffer[0]);
            }
        }
        assertEquals(-1, response.body().read(buffer));
        assertTrue(response.isReusable());
    }

    @Test
    void consecutiveResponsesSurviveAnySplit() throws IOException {
        for (int i = 0; i < 500; i++) {
            List<byte[]> bodies = List.of(randomBody(), randomBody());
            InputStream in = ParserInputs.split(random, bytes(frame(bodies.get(0)) + frame(bodies.get(1))));
            for (byte[] body : bodies) {
                HttpResponse response = HttpResponse.read(in);
                assertArrayEquals(body, response.readBody());
                assertTrue(response.isReusable());
            }
            assertEquals(-1, in.read());
        }
    }

    @Test
    void aResponseThatIsCutAtAnyByteThrows() {
        for (int i = 0; i < 20; i++) {
            String text = frame(randomBody());
            for (int length = 0; length < text.length(); length++) {
                String cut = text.substring(0, length);
                assertThrows(EOFException.class, () -> read(cut).readBody(), cut);
            }
        }
    }

    @Test
    void mutationsCauseOnlyTheDocumentedExceptions() throws IOException {
        Set<String> outcomes = new HashSet<>();
        for (int i = 0; i < 5000; i++) {
            byte[] bytes = ParserInputs.mutate(random, bytes(frame(randomBody())));
            try {
                HttpResponse response = HttpResponse.read(ParserInputs.split(random, bytes));
                response.readBody();
                outcomes.add(response.isReusable() ? "reusable" : "closed");
            } catch (ProtocolException | EOFException e) {
                outcomes.add(e.getClass().getSimpleName());
            }
        }
        assertEquals(Set.of("reusable", "closed", "ProtocolException", "EOFException"), outcomes);
    }

    private byte[] randomBody() {
        byte[] body = new byte[random.nextInt(60)];
        random.nextBytes(body);
        return body;
    }

    /** Returns a response with a length, or with random chunks. */
    private String frame(byte[] body) {
        String content = new String(body, ISO_8859_1);
        if (random.nextBoolean()) {
            return OK + "Content-Length: " + body.length + "\r\n\r\n" + content;
        }
        StringBuilder text = new StringBuilder(CHUNKED);
        int start = 0;
        while (start < body.length) {
            int size = 1 + random.nextInt(body.length - start);
            text.append(pick("%x", "%X", "%020x", "%x;a", "%x ; a=\"b\"").formatted(size)).append("\r\n");
            text.append(content, start, start + size).append("\r\n");
            start += size;
        }
        return text.append(pick("0\r\n", "000;a\r\n", "0\r\nA: b\r\nC: d\r\n")).append("\r\n").toString();
    }

    private String pick(String... choices) {
        return choices[random.nextInt(choices.length)];
    }

    private static byte[] bytes(String text) {
        return text.getBytes(ISO_8859_1);
    }

    private static HttpResponse read(String text) throws IOException {
        return HttpResponse.read(new ByteArrayInputStream(bytes(text)));
    }

    private static String body(HttpResponse response) throws IOException {
        return new String(response.readBody(), ISO_8859_1);
    }

    private static void assertMalformed(String text) {
        assertThrows(ProtocolException.class, () -> read(text).readBody(), () -> "%.200s".formatted(text));
    }
}
