package raftd;

import java.nio.charset.CharacterCodingException;
import java.util.BitSet;
import java.util.HexFormat;

/**
 * Splits a text into the tokens of one JSON value, and validates it by RFC 8259. Invalid text causes an {@link
 * IllegalArgumentException}. The scanner does not recurse, so nesting takes no space on the thread's stack.
 *
 * <p>Like a node, it accepts numbers of any size, and the escape of half a surrogate pair. It rejects such a half
 * without an escape, which UTF-8 cannot represent.
 */
final class JsonScanner {
    /** The kinds of tokens. Commas and colons are not reported. */
    enum Token { BEGIN_OBJECT, END_OBJECT, BEGIN_ARRAY, END_ARRAY, NAME, STRING, NUMBER, TRUE, FALSE, NULL, END }

    private enum State { BEFORE_VALUE, AFTER_OPENING, AFTER_VALUE }

    /** What is known of a text before it is scanned. */
    private enum Known {
        NOTHING,
        /** It has no control character and no half of a surrogate pair, so only escapes need a check in its strings. */
        PRINTABLE,
        /** It has passed validation, so strings and nested values need only be skipped. */
        VALID
    }

    private static final int END_OF_TEXT = -1;
    private static final int HEX_DIGITS = 4;
    /** Up to this many characters, a loop is faster than a search. */
    private static final int SHORT_RUN = 16;

    /** The letters that can follow a backslash, except {@code u}, and the characters that they stand for. */
    private static final String ESCAPE_LETTERS = "\"\\/bfnrt";
    private static final String ESCAPED_CHARACTERS = "\"\\/\b\f\n\r\t";

    private final String text;
    /** The offset at which scanning ends. */
    private final int limit;
    private final Known known;
    /** For each open level, whether it is an object. */
    private final BitSet objects = new BitSet();
    private State state = State.BEFORE_VALUE;
    private int depth;
    private int position;
    private int start;
    private int end;
    /** The results of the last searches. They are kept so that no part of the text is searched twice. */
    private int nextQuote;
    private int nextBackslash;

    private JsonScanner(String text, int start, int limit, Known known) {
        this.text = text;
        this.position = start;
        this.limit = limit;
        this.known = known;
    }

    /** Returns a scanner for the value between two offsets of a text that has passed validation. */
    static JsonScanner ofValid(String text, int start, int end) {
        return new JsonScanner(text, start, end, Known.VALID);
    }

    /** Returns a scanner that validates the first {@code length} bytes of a text in UTF-8. */
    static JsonScanner ofUtf8(byte[] utf8, int length) throws CharacterCodingException {
        Known known = Utf8.hasControlCharacter(utf8, length) ? Known.NOTHING : Known.PRINTABLE;
        String text = Utf8.decode(utf8, length);
        return new JsonScanner(text, 0, text.length(), known);
    }

    /** Validates a text, and returns it without the white space around its value. */
    static String validate(String text) {
        JsonScanner scanner = new JsonScanner(text, 0, text.length(), Known.NOTHING);
        scanner.nextValue();
        String value = scanner.token();
        scanner.next();
        return value;
    }

    /** Returns the content of the valid string between two offsets, which include its quotes. */
    static String unquote(String text, int start, int end) {
        String raw = text.substring(start + 1, end - 1);
        int escape = raw.indexOf('\\');
        if (escape < 0) {
            return raw;
        }
        StringBuilder content = new StringBuilder(raw.length());
        int copied = 0;
        while (escape >= 0) {
            content.append(raw, copied, escape);
            char letter = raw.charAt(escape + 1);
            copied = escape + 2;
            if (letter == 'u') {
                content.append((char) Integer.parseInt(raw, copied, copied + HEX_DIGITS, 16));
                copied += HEX_DIGITS;
            } else {
                content.append(ESCAPED_CHARACTERS.charAt(ESCAPE_LETTERS.indexOf(letter)));
            }
            escape = raw.indexOf('\\', copied);
        }
        return content.append(raw, copied, raw.length()).toString();
    }

    /** Advances to the next token. Returns {@code END} after the outermost value. */
    Token next() {
        skipWhiteSpace();
        if (state == State.BEFORE_VALUE) {
            return scanValue();
        }
        if (depth == 0) {
            if (peek() != END_OF_TEXT) {
                throw expected("the end of the text");
            }
            return Token.END;
        }
        boolean inObject = objects.get(depth);
        if (peek() == (inObject ? '}' : ']')) {
            return close(inObject ? Token.END_OBJECT : Token.END_ARRAY);
        }
        if (state == State.AFTER_VALUE && !accept(',')) {
            throw expected(inObject ? "',' or '}'" : "',' or ']'");
        }
        skipWhiteSpace();
        return inObject ? scanName() : scanValue();
    }

    /** Advances like {@link #next}, but takes a whole array or object as one token. */
    Token nextValue() {
        int level = depth;
        Token first = next();
        int firstStart = start;
        if (known == Known.VALID && depth > level) {
            skipToClosingBracket();
        }
        while (depth > level) {
            next();
        }
        start = firstStart;
        return first;
    }

    /** Returns whether the value that comes next is an object. */
    boolean isBeforeObject() {
        skipWhiteSpace();
        return peek() == '{';
    }

    /** Returns the whole text, which the offsets refer to. */
    String text() {
        return text;
    }

    /** Returns the offset of the current token. */
    int start() {
        return start;
    }

    /** Returns the offset after the current token. */
    int end() {
        return end;
    }

    /** Returns the text of the current token. */
    String token() {
        return text.substring(start, end);
    }

    /** Returns the content of the current token, which is a name or a string. */
    String string() {
        return unquote(text, start, end);
    }

    /** Skips the content of the array or object that has just begun, in a valid text. */
    private void skipToClosingBracket() {
        int at = position;
        for (int open = 1; open > 0; at++) {
            switch (text.charAt(at)) {
                case '"' -> at = findClosingQuote(at);
                case '{', '[' -> open++;
                case '}', ']' -> open--;
                default -> { }
            }
        }
        position = at - 1;
    }

    /** Returns the offset of the quote that ends a valid string. A search is many times as fast as a loop. */
    private int findClosingQuote(int openingQuote) {
        int quote = openingQuote;
        int backslashes;
        do {
            quote = text.indexOf('"', quote + 1);
            backslashes = 0;
            while (text.charAt(quote - backslashes - 1) == '\\') {
                backslashes++;
            }
        } while (backslashes % 2 == 1);
        return quote;
    }

    private Token scanName() {
        if (peek() != '"') {
            throw expected("a member's name in double quotes");
        }
        start = position;
        scanString();
        end = position;
        skipWhiteSpace();
        if (!accept(':')) {
            throw expected("':'");
        }
        state = State.BEFORE_VALUE;
        return Token.NAME;
    }

    private Token scanValue() {
        start = position;
        state = State.AFTER_VALUE;
        Token token = switch (peek()) {
            case '{' -> open(Token.BEGIN_OBJECT);
            case '[' -> open(Token.BEGIN_ARRAY);
            case '"' -> scanString();
            case 't' -> scanLiteral("true", Token.TRUE);
            case 'f' -> scanLiteral("false", Token.FALSE);
            case 'n' -> scanLiteral("null", Token.NULL);
            case '-', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9' -> scanNumber();
            default -> throw expected("a value");
        };
        end = position;
        return token;
    }

    private Token open(Token token) {
        if (depth == ParserLimits.MAX_DEPTH) {
            throw invalid("more than " + ParserLimits.MAX_DEPTH + " levels of nesting");
        }
        position++;
        depth++;
        objects.set(depth, token == Token.BEGIN_OBJECT);
        state = State.AFTER_OPENING;
        return token;
    }

    private Token close(Token token) {
        start = position++;
        end = position;
        depth--;
        state = State.AFTER_VALUE;
        return token;
    }

    private Token scanLiteral(String literal, Token token) {
        for (int i = 0; i < literal.length(); i++) {
            if (!accept(literal.charAt(i))) {
                throw expected(literal);
            }
        }
        return token;
    }

    private Token scanNumber() {
        accept('-');
        if (!accept('0')) {
            scanDigits();
        }
        if (accept('.')) {
            scanDigits();
        }
        if (accept('e') || accept('E')) {
            if (!accept('+')) {
                accept('-');
            }
            scanDigits();
        }
        return Token.NUMBER;
    }

    private void scanDigits() {
        int first = position;
        while (peek() >= '0' && peek() <= '9') {
            position++;
        }
        if (position == first) {
            throw expected("a digit");
        }
    }

    private Token scanString() {
        if (known == Known.VALID) {
            position = findClosingQuote(position) + 1;
            return Token.STRING;
        }
        position++;
        for (int c = skipPlainCharacters(); c != '"'; c = skipPlainCharacters()) {
            if (c == '\\') {
                scanEscape();
            } else if (c < ' ') {
                throw expected(c == END_OF_TEXT ? "a closing quote" : "a closing quote or an escape");
            } else if (Character.isSupplementaryCodePoint(text.codePointAt(position))) {
                position += 2;
            } else {
                throw invalid("half of a surrogate pair");
            }
        }
        position++;
        return Token.STRING;
    }

    /** Skips the characters of a string that need no further check, and returns the next one. */
    private int skipPlainCharacters() {
        for (int at = position; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c < ' ' || c == '"' || c == '\\' || Character.isSurrogate(c)) {
                position = at;
                return c;
            }
            if (at - position == SHORT_RUN && known == Known.PRINTABLE) {
                return skipToQuoteOrBackslash();
            }
        }
        position = text.length();
        return END_OF_TEXT;
    }

    private int skipToQuoteOrBackslash() {
        if (nextQuote < position) {
            nextQuote = search('"');
        }
        if (nextBackslash < position) {
            nextBackslash = search('\\');
        }
        position = Math.min(nextQuote, nextBackslash);
        return peek();
    }

    /** Returns the next offset of a character, or else the length of the text. */
    private int search(char c) {
        int offset = text.indexOf(c, position);
        return offset < 0 ? text.length() : offset;
    }

    private void scanEscape() {
        position++;
        if (accept('u')) {
            for (int i = 0; i < HEX_DIGITS; i++) {
                if (!HexFormat.isHexDigit(peek())) {
                    throw expected("a hexadecimal digit");
                }
                position++;
            }
        } else if (ESCAPE_LETTERS.indexOf(peek()) >= 0) {
            position++;
        } else {
            throw expected("the letter of an escape");
        }
    }

    private void skipWhiteSpace() {
        for (int c = peek(); c == ' ' || c == '\n' || c == '\r' || c == '\t'; c = peek()) {
            position++;
        }
    }

    private int peek() {
        return position < limit ? text.charAt(position) : END_OF_TEXT;
    }

    private boolean accept(char c) {
        if (peek() != c) {
            return false;
        }
        position++;
        return true;
    }

    private IllegalArgumentException expected(String what) {
        return invalid("expected " + what + ", but found " + describe(peek()));
    }

    private IllegalArgumentException invalid(String problem) {
        return new IllegalArgumentException("invalid JSON at offset " + position + ": " + problem);
    }

    private static String describe(int c) {
        if (c == END_OF_TEXT) {
            return "the end of the text";
        }
        return c >= ' ' && c <= '~' ? "'" + (char) c + "'" : String.format("U+%04X", c);
    }
}
