package raftd;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.nio.charset.CharacterCodingException;

/**
 * Splits a body into server-sent events. Only LF ends a line, because values contain other line separators unescaped.
 * An event that is too large or not UTF-8 causes a {@link ProtocolException}. After a timeout of the connection, the
 * caller can read on.
 */
final class EventReader {
    /** The fields of one event. An absent field is null, and at least one is present. */
    record Block(String id, String event, String data) {}

    private static final int BUFFER_BYTES = 8192;

    private final InputStream body;
    private final int maxBytes;

    private final byte[] buffer = new byte[BUFFER_BYTES];
    private int position;
    private int filled;

    /** The line in progress. Each line gets a new one, so that a large event leaves no large buffer behind. */
    private ByteArrayOutputStream line = new ByteArrayOutputStream();

    /** The bytes of the block in progress, without its comments, of which an idle stream has any number. */
    private int blockBytes;
    private String id;
    private String event;
    private StringBuilder data;

    EventReader(InputStream body) {
        this(body, ParserLimits.MAX_MESSAGE_BYTES);
    }

    /** Creates a reader of events whose lines, with their line breaks, have at most {@code maxBytes} together. */
    EventReader(InputStream body, int maxBytes) {
        this.body = body;
        this.maxBytes = maxBytes;
    }

    /** Returns the next complete block that has a field, or null at the end of the body. */
    Block next() throws IOException {
        while (fillLine()) {
            byte[] bytes = line.toByteArray();
            line = new ByteArrayOutputStream();
            if (bytes[0] == ':') {
                continue;
            }
            blockBytes += bytes.length;
            String text = decode(bytes);
            int end = text.length() - 1;
            while (end > 0 && text.charAt(end - 1) == '\r') {
                end--;
            }
            if (end > 0) {
                addField(text, end);
            } else if (id != null || event != null || data != null) {
                return takeBlock();
            } else {
                blockBytes = 0;
            }
        }
        return null;
    }

    /** Completes the line in progress, with its LF. Returns false if the body ends first. */
    private boolean fillLine() throws IOException {
        boolean isComplete = false;
        while (!isComplete) {
            if (position == filled) {
                int count = body.read(buffer);
                if (count < 0) {
                    return false;
                }
                position = 0;
                filled = count;
            }
            int end = position;
            while (end < filled && !isComplete) {
                isComplete = buffer[end++] == '\n';
            }
            if (end - position > maxBytes - blockBytes - line.size()) {
                throw new ProtocolException("an event has more than " + maxBytes + " bytes");
            }
            line.write(buffer, position, end - position);
            position = end;
        }
        return true;
    }

    /** Adds the field of a line, whose line break begins at {@code end}. */
    private void addField(String text, int end) {
        int colon = text.indexOf(':');
        String name = text.substring(0, colon < 0 ? end : colon);
        String value = colon < 0 ? "" : text.substring(colon + (text.startsWith(": ", colon) ? 2 : 1), end);
        switch (name) {
            case "id" -> id = value;
            case "event" -> event = value;
            case "data" -> data = data == null ? new StringBuilder(value) : data.append('\n').append(value);
            default -> {
                // Other fields, such as retry, are for browsers.
            }
        }
    }

    private Block takeBlock() {
        Block block = new Block(id, event, data == null ? null : data.toString());
        id = null;
        event = null;
        data = null;
        blockBytes = 0;
        return block;
    }

    private static String decode(byte[] bytes) throws ProtocolException {
        try {
            return Utf8.decode(bytes, bytes.length);
        } catch (CharacterCodingException e) {
            throw new ProtocolException("an event is not UTF-8");
        }
    }
}
