package raftd;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;

/** Generates the input for the tests of the parsers. */
final class ParserInputs {
    private static final int[] CODE_POINTS = {
        'a', 'b', 'u', '0', ' ', ':', ',', '"', '\\', '/', '{', ']', '\n', '\r', '\t', '\b', '\f', 0, 0x1F, 0x7F, 0x85,
        0xE9, 0x2028, 0xD7FF, 0xE000, 0xFEFF, 0xFFFD, 0xFFFF, 0x10000, 0x1F600, 0x10FFFF,
    };
    private static final byte[] SYNTAX = utf8("{}[]\",:;\\-+.019eEfu \t\r\n");

    private ParserInputs() {}

    static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    /** Returns a short string of the characters that parsers get wrong. */
    static String string(Random random) {
        StringBuilder string = new StringBuilder();
        for (int i = random.nextInt(8); i > 0; i--) {
            string.appendCodePoint(CODE_POINTS[random.nextInt(CODE_POINTS.length)]);
        }
        return string.toString();
    }

    /** Returns a value of the types that decoding as {@code Object} yields. */
    static Object value(Random random, int depth) {
        return switch (random.nextInt(depth == 0 ? 5 : 9)) {
            case 0 -> null;
            case 1 -> random.nextBoolean();
            case 2 -> random.nextLong() >> random.nextInt(Long.SIZE);
            case 3 -> new BigDecimal(new BigInteger(90, random), random.nextInt(1, 40) * (random.nextInt(2) * 2 - 1));
            case 4 -> string(random);
            case 5, 6 -> list(random, depth);
            default -> map(random, depth);
        };
    }

    static List<Object> list(Random random, int depth) {
        List<Object> list = new ArrayList<>();
        for (int i = random.nextInt(5); i > 0; i--) {
            list.add(value(random, depth - 1));
        }
        return list;
    }

    static Map<String, Object> map(Random random, int depth) {
        Map<String, Object> map = new LinkedHashMap<>();
        for (int i = random.nextInt(7); i > 0; i--) {
            map.put(string(random), value(random, depth - 1));
        }
        return map;
    }

    /** Returns a copy in which up to three short ranges are removed, replaced or inserted. */
    static byte[] mutate(Random random, byte[] original) {
        byte[] bytes = original;
        for (int i = random.nextInt(3); i >= 0; i--) {
            int start = random.nextInt(bytes.length + 1);
            int end = Math.min(bytes.length, start + random.nextInt(3));
            int source = random.nextInt(bytes.length + 1);
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            out.write(bytes, 0, start);
            switch (random.nextInt(4)) {
                case 0 -> out.write(random.nextInt(256));
                case 1 -> out.write(SYNTAX[random.nextInt(SYNTAX.length)]);
                case 2 -> out.write(bytes, source, Math.min(random.nextInt(20), bytes.length - source));
                default -> end = Math.min(bytes.length, end + 1);
            }
            out.write(bytes, end, bytes.length - end);
            bytes = out.toByteArray();
        }
        return bytes;
    }

    /** Returns a stream whose reads return only a few bytes each. */
    static InputStream split(Random random, byte[] bytes) {
        return new ByteArrayInputStream(bytes) {
            @Override
            public synchronized int read(byte[] buffer, int offset, int length) {
                return super.read(buffer, offset, Math.min(length, 1 + random.nextInt(9)));
            }
        };
    }

    /** A connection on which a read times out if it would have to wait. */
    static final class Arrivals extends InputStream {
        private final ByteArrayInputStream bytes;
        private int arrived;

        Arrivals(byte[] bytes) {
            this.bytes = new ByteArrayInputStream(bytes);
        }

        void deliver(int count) {
            arrived += count;
        }

        @Override
        public int read() throws IOException {
            take(1);
            return bytes.read();
        }

        @Override
        public int read(byte[] buffer, int offset, int length) throws IOException {
            return bytes.read(buffer, offset, take(length));
        }

        private int take(int wanted) throws SocketTimeoutException {
            if (arrived == 0) {
                throw new SocketTimeoutException();
            }
            int count = Math.min(wanted, arrived);
            arrived -= count;
            return count;
        }
    }
}
