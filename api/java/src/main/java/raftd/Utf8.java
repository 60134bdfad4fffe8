package raftd;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;

/** Decodes UTF-8 strictly. The constructors of {@code String} replace invalid bytes silently. */
final class Utf8 {
    private static final char REPLACEMENT = 0xFFFD;
    private static final long SPACES = 0x2020202020202020L;
    private static final long HIGH_BITS = 0x8080808080808080L;

    private Utf8() {}

    /** Returns the text of the first {@code length} bytes, or throws if they are not UTF-8. */
    static String decode(byte[] bytes, int length) throws CharacterCodingException {
        String text = new String(bytes, 0, length, StandardCharsets.UTF_8);
        if (text.indexOf(REPLACEMENT) < 0) {
            return text; // A CharsetDecoder is slower, and needs more memory.
        }
        return StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes, 0, length)).toString();
    }

    /** Returns whether any of the first {@code length} bytes is a character below U+0020. */
    static boolean hasControlCharacter(byte[] bytes, int length) {
        ByteBuffer words = ByteBuffer.wrap(bytes);
        long borrows = 0;
        int at = 0;
        for (; at <= length - Long.BYTES; at += Long.BYTES) {
            long word = words.getLong(at);
            borrows |= (word - SPACES) & ~word; // The subtraction turns on the high bit of a byte below a space.
        }
        for (; at < length; at++) {
            borrows |= (bytes[at] - ' ') & ~bytes[at];
        }
        return (borrows & HIGH_BITS) != 0;
    }
}
