package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.ParserInputs.utf8;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.net.SocketTimeoutException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import raftd.EventReader.Block;

/** Tests the parser of server-sent events. */
final class EventReaderTest {
    private final Random random = new Random(1);

    @Test
    void absentFieldsAreNull() throws IOException {
        assertEquals(List.of(new Block("1", "put", "{}"), new Block("2", null, null), new Block(null, "end", null)),
                read("id: 1\nevent: put\ndata: {}\n\nid: 2\n\nevent: end\n\n"));
    }

    @Test
    void emptyFieldsArePresent() throws IOException {
        assertEquals(List.of(new Block("", "", "")), read("id\nevent:\ndata: \r\n\r\n"));
    }

    @Test
    void joinsDataAndDropsOnlyOneSpace() throws IOException {
        assertEquals(List.of(new Block("2", null, "\na: b\n c ")), read("id:1\ndata\ndata:a: b\ndata:  c \nid:2\n\n"));
    }

    @Test
    void onlyALineFeedEndsALine() throws IOException {
        String data = "a\u2028b\u2029c\u0085d\re";
        assertEquals(List.of(new Block(null, null, data)), read("data: " + data + "\n\n"));
    }

    @Test
    void skipsCommentsAndUnknownFields() throws IOException {
        assertEquals(List.of(new Block("1", null, "a")), read("\n: ping\n\nretry: 1\n\nid: 1\n:\nID: 2\ndata: a\n\n"));
    }

    @Test
    void rejectsInvalidUtf8() {
        byte[] bytes = {'i', 'd', ':', (byte) 0xC3, '\n', '\n'};
        assertThrows(ProtocolException.class, new EventReader(new ByteArrayInputStream(bytes))::next);
    }

    @Test
    void limitsEachBlock() throws IOException {
        for (String block : List.of("data: " + "a".repeat(20_000) + "\n\n", "data: a\n".repeat(100) + "\n")) {
            assertEquals(3, readAll(new EventReader(stream(block.repeat(3)), block.length())).size());
            assertThrows(ProtocolException.class, new EventReader(stream(block), block.length() - 1)::next);
        }
        assertThrows(ProtocolException.class, new EventReader(stream(":".repeat(101)), 100)::next);
    }

    @Test
    void anIdleStreamNeverReachesTheLimit() throws IOException {
        String idle = ": ping\n".repeat(100) + "retry: 1\n\n".repeat(100);
        assertEquals(List.of(new Block("1", null, null)), readAll(new EventReader(stream(idle + "id: 1\n\n"), 20)));
    }

    @Test
    void returnsABlockWhenItArrivesAndReadsOnAfterATimeout() throws IOException {
        byte[] bytes = utf8("id: 1\ndata: \u00e9\ndata: b\n\n");
        ParserInputs.Arrivals connection = new ParserInputs.Arrivals(bytes);
        EventReader reader = new EventReader(connection);
        for (int i = 0; i < bytes.length; i++) {
            assertThrows(SocketTimeoutException.class, reader::next);
            connection.deliver(1);
        }
        assertEquals(new Block("1", null, "\u00e9\nb"), reader.next());
    }

    @Test
    void blocksSurviveAnySplit() throws IOException {
        for (int i = 0; i < 500; i++) {
            List<Block> blocks = randomBlocks();
            assertEquals(blocks, readAll(new EventReader(ParserInputs.split(random, format(blocks)))));
        }
    }

    @Test
    void aStreamThatIsCutAtAnyByteYieldsItsCompleteBlocks() throws IOException {
        for (int i = 0; i < 20; i++) {
            List<Block> blocks = randomBlocks();
            byte[] bytes = format(blocks);
            int complete = 0;
            for (int length = 0; length <= bytes.length; length++) {
                if (length == format(blocks.subList(0, complete + 1)).length) {
                    complete++;
                }
                InputStream cut = new ByteArrayInputStream(bytes, 0, length);
                assertEquals(blocks.subList(0, complete), readAll(new EventReader(cut)));
            }
        }
    }

    @Test
    void mutationsHaveTheSameOutcomeWithAnySplit() throws IOException {
        int rejected = 0;
        for (int i = 0; i < 3000; i++) {
            byte[] bytes = ParserInputs.mutate(random, format(randomBlocks()));
            Optional<List<Block>> outcome = tryRead(new ByteArrayInputStream(bytes));
            assertEquals(outcome, tryRead(ParserInputs.split(random, bytes)));
            rejected += outcome.isEmpty() ? 1 : 0;
        }
        assertTrue(rejected > 300 && rejected < 2700, "rejected: " + rejected);
    }

    private List<Block> randomBlocks() {
        return Stream.generate(this::randomBlock).limit(1 + random.nextInt(4)).toList();
    }

    private Block randomBlock() {
        String id = Integer.toString(random.nextInt(1000));
        String data = ParserInputs.string(random).replace('\r', ' ');
        return switch (random.nextInt(3)) {
            case 0 -> new Block(id, null, null);
            case 1 -> new Block(null, "put", data);
            default -> new Block(id, "synced", data);
        };
    }

    private static byte[] format(List<Block> blocks) {
        return utf8(blocks.stream()
                .map(block -> field("id", block.id()) + field("event", block.event()) + field("data", block.data()))
                .collect(Collectors.joining("\n: ping\n\n", "", "\n")));
    }

    private static String field(String name, String value) {
        return value == null ? "" : name + ": " + value.replace("\n", "\n" + name + ": ") + "\n";
    }

    private static InputStream stream(String text) {
        return new ByteArrayInputStream(utf8(text));
    }

    private static List<Block> read(String text) throws IOException {
        return readAll(new EventReader(stream(text)));
    }

    private static Optional<List<Block>> tryRead(InputStream body) throws IOException {
        try {
            return Optional.of(readAll(new EventReader(body, 80)));
        } catch (ProtocolException e) {
            return Optional.empty();
        }
    }

    private static List<Block> readAll(EventReader reader) throws IOException {
        List<Block> blocks = new ArrayList<>();
        for (Block block = reader.next(); block != null; block = reader.next()) {
            blocks.add(block);
        }
        return blocks;
    }
}
