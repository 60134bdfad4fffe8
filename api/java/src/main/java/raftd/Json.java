package raftd;

import java.lang.reflect.Type;
import java.nio.charset.CharacterCodingException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * An immutable JSON value. It keeps its text exactly, so {@code 1.10} stays {@code 1.10}, and the client writes that
 * text as it is. Two values are equal if their texts are.
 *
 * <p>A value that a client has returned decodes with that client's {@link Codec}, and so do its members.
 */
public final class Json {
    /** A response and its result are indexed while they are validated, which saves two passes over a large value. */
    private static final int RESPONSE_LEVELS = 2;

    /** Holds the text between {@code start} and {@code end}. Only in a {@linkplain #view view} does it hold more. */
    private final String source;
    private final int start;
    private final int end;
    /** The client's codec, or null. */
    private final Codec codec;
    /** Null until it is needed. Threads may race to build it, which is safe because the index is immutable. */
    private JsonMembers members;

    private Json(String text, Codec codec) {
        this(text, new JsonMembers.Value(0, text.length(), null), codec);
    }

    private Json(String source, JsonMembers.Value value, Codec codec) {
        this.source = source;
        this.start = value.start();
        this.end = value.end();
        this.members = value.members();
        this.codec = codec;
    }

    /**
     * Returns the value of a text. It has no {@link Codec}.
     *
     * @param text one JSON value; white space around it is dropped
     * @return the value
     * @throws IllegalArgumentException if the text is not JSON, or has more than 1,024 levels of nesting
     */
    public static Json parse(String text) {
        return parse(text, null);
    }

    /** Returns the value of a text, with a codec that may be null. */
    static Json parse(String text, Codec codec) {
        return new Json(JsonScanner.validate(Objects.requireNonNull(text, "text")), codec);
    }

    /** Returns a view of a response in UTF-8. Other bytes cause an {@link IllegalArgumentException}, too. */
    static Json parse(byte[] utf8, Codec codec) {
        // A node's response ends with a line break. Without control characters, its strings are faster to validate.
        int length = utf8.length > 0 && utf8[utf8.length - 1] == '\n' ? utf8.length - 1 : utf8.length;
        try {
            JsonScanner scanner = JsonScanner.ofUtf8(utf8, length);
            JsonMembers.Value value = JsonMembers.index(scanner, RESPONSE_LEVELS);
            scanner.next(); // Throws if anything follows.
            return new Json(scanner.text(), value, codec);
        } catch (CharacterCodingException e) {
            throw new IllegalArgumentException("invalid JSON: the text is not UTF-8", e);
        }
    }

    /**
     * Returns this value as JSON.
     *
     * @return the text, as it was received or parsed
     */
    public String text() {
        return source.substring(start, end);
    }

    /**
     * Returns a member of this object. Of several members with the same name, the last counts.
     *
     * @param member the name of the member
     * @return its value, even if that is JSON's {@code null}; empty if there is no such member, or this is no object
     */
    public Optional<Json> get(String member) {
        return view(Objects.requireNonNull(member, "member")).map(Json::detach);
    }

    /**
     * Returns a member like {@link #get}, but without copying its text. It keeps all of this value in memory, so
     * {@link #detach} it before the application gets it.
     */
    Optional<Json> view(String member) {
        if (firstCharacter() != '{') {
            return Optional.empty();
        }
        JsonMembers index = members;
        if (index == null) {
            index = JsonMembers.index(scan(), 1).members();
            members = index;
        }
        return Optional.ofNullable(index.find(member)).map(value -> new Json(source, value, codec));
    }

    /** Returns an equal value that holds only its own text. */
    Json detach() {
        return end - start == source.length() ? this : new Json(text(), codec);
    }

    /**
     * Converts this value to a new instance of a class.
     *
     * <p>These need no {@link Codec}: the primitive types and their boxes, {@code String}, {@code BigInteger}, {@code
     * BigDecimal}, {@code Number}, {@code List}, {@code Map}, {@code Object} and {@code Json}. Lists and maps are
     * mutable, and in the order of the text. A number without a declared type is a {@code Long} if it is written as an
     * integer that fits one, and otherwise a {@code BigDecimal}.
     *
     * <p>Only {@code float} and {@code double} round. The other types of numbers take at most 10,000 digits.
     *
     * @param <T> the type of the result
     * @param type the class of the result
     * @return the value; null for JSON's {@code null}, unless the class is {@code Json} or the codec differs
     * @throws RejectedException with the code {@code wrong_type}, if the value does not fit the class
     * @throws IllegalArgumentException if the class needs a codec and there is none, or if it is {@code byte[]}
     */
    public <T> T decode(Class<T> type) {
        return decode((Type) type);
    }

    /**
     * Converts this value like {@link #decode(Class)}. A generic type, such as {@code List<String>}, needs a {@link
     * Codec}.
     *
     * @param <T> the type of the result, which the compiler cannot check against the argument
     * @param type the type of the result
     * @return the value
     * @throws RejectedException with the code {@code wrong_type}, if the value does not fit the type
     * @throws IllegalArgumentException if the type needs a codec and there is none, or if it is {@code byte[]}
     */
    @SuppressWarnings("unchecked")
    public <T> T decode(Type type) {
        return (T) JsonDecoder.decode(this, type, codec);
    }

    /** Returns the elements of this array, or none if this is no array. */
    List<Json> elements() {
        List<Json> elements = new ArrayList<>();
        JsonScanner scanner = scan();
        if (scanner.next() == JsonScanner.Token.BEGIN_ARRAY) {
            while (scanner.nextValue() != JsonScanner.Token.END_ARRAY) {
                elements.add(new Json(scanner.token(), codec));
            }
        }
        return elements;
    }

    /** Returns a scanner for the tokens of this value. */
    JsonScanner scan() {
        return JsonScanner.ofValid(source, start, end);
    }

    /** Returns the first character of the text, which tells the kind of value. */
    char firstCharacter() {
        return source.charAt(start);
    }

    /** Returns the content of this value, which must be a string. */
    String unquote() {
        return JsonScanner.unquote(source, start, end);
    }

    /** Returns whether this is JSON's {@code null}. */
    boolean isNull() {
        return firstCharacter() == 'n';
    }

    /** Returns the content of a member, if it is a string. */
    Optional<String> string(String member) {
        return view(member).filter(value -> value.firstCharacter() == '"').map(Json::unquote);
    }

    /** Returns a member, if it is written as an integer that fits a {@code long}. */
    OptionalLong number(String member) {
        return view(member).map(Json::text).map(JsonNumbers::tryLong).orElse(OptionalLong.empty());
    }

    /** Returns whether a member is {@code true}. */
    boolean isTrue(String member) {
        return view(member).filter(value -> value.firstCharacter() == 't').isPresent();
    }

    /** Returns whether the other object is a {@code Json} with the same text. */
    @Override
    public boolean equals(Object other) {
        return other instanceof Json json && text().equals(json.text());
    }

    /** Returns the hash code of the text. */
    @Override
    public int hashCode() {
        return text().hashCode();
    }

    /** Returns the {@linkplain #text text}. */
    @Override
    public String toString() {
        return text();
    }
}
