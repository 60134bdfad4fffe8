package raftd;

import java.lang.invoke.MethodType;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Function;
import raftd.JsonScanner.Token;

/** Converts JSON to Java's values, as {@link Json#decode(Class)} describes. */
final class JsonDecoder {
    /** The conversion of a number's text to each class that takes only numbers. */
    private static final Map<Class<?>, Function<String, Object>> NUMBERS = Map.of(
            Byte.class, text -> (byte) JsonNumbers.toLong(text, Byte.MIN_VALUE, Byte.MAX_VALUE),
            Short.class, text -> (short) JsonNumbers.toLong(text, Short.MIN_VALUE, Short.MAX_VALUE),
            Integer.class, text -> (int) JsonNumbers.toLong(text, Integer.MIN_VALUE, Integer.MAX_VALUE),
            Long.class, text -> JsonNumbers.toLong(text, Long.MIN_VALUE, Long.MAX_VALUE),
            Float.class, JsonNumbers::toFloat,
            Double.class, JsonNumbers::toDouble,
            BigInteger.class, JsonNumbers::toBigInteger,
            BigDecimal.class, JsonNumbers::toBigDecimal,
            Number.class, JsonNumbers::toNumber);

    /** The other classes that need no codec. */
    private static final Set<Class<?>> BUILT_IN =
            Set.of(Json.class, Object.class, String.class, Character.class, Boolean.class, List.class, Map.class);

    private JsonDecoder() {}

    /** Throws {@link IllegalArgumentException} unless values can be decoded as that type. The codec may be null. */
    static void requireDecodable(Type type, Codec codec) {
        Objects.requireNonNull(type, "type");
        if (type == byte[].class) {
            throw new IllegalArgumentException("JSON has no bytes: read a String, and decode it yourself");
        }
        if (codec == null && !isBuiltIn(type)) {
            throw new IllegalArgumentException(
                    "decoding " + type.getTypeName() + " needs a Codec: set one with RaftdClient.Builder.codec");
        }
    }

    /** Returns the value as an instance of the type, or of its box. The codec may be null. */
    static Object decode(Json json, Type type, Codec codec) {
        requireDecodable(type, codec);
        if (type == Json.class) {
            return json.detach();
        }
        if (!isBuiltIn(type)) {
            return decodeWithCodec(json, type, codec);
        }
        try {
            return decodeBuiltIn(json, (Class<?>) type);
        } catch (ArithmeticException e) {
            String problem = isNumber(json) ? e.getMessage() : "a number in it does not fit: " + e.getMessage();
            throw wrongType(json, type, ": " + problem, null);
        }
    }

    private static boolean isBuiltIn(Type type) {
        return type instanceof Class<?> c && (BUILT_IN.contains(box(c)) || NUMBERS.containsKey(box(c)));
    }

    private static Class<?> box(Class<?> type) {
        return type.isPrimitive() ? MethodType.methodType(type).wrap().returnType() : type;
    }

    private static Object decodeBuiltIn(Json json, Class<?> type) {
        if (json.isNull() && !type.isPrimitive()) {
            return null;
        }
        Class<?> boxed = box(type);
        if (isNumber(json) && NUMBERS.containsKey(boxed)) {
            return NUMBERS.get(boxed).apply(json.text());
        }
        Object value = json.firstCharacter() == '"' ? json.unquote() : decodeUntyped(json.scan());
        if (boxed == Character.class && value instanceof String string && string.length() == 1) {
            return string.charAt(0);
        }
        if (!boxed.isInstance(value)) {
            throw wrongType(json, type, "", null);
        }
        return value;
    }

    /** Builds the lists and maps of valid JSON, without recursion. */
    private static Object decodeUntyped(JsonScanner scanner) {
        List<Object> root = new ArrayList<>(1);
        // For each open level, the function that adds a value to it. A list ignores the name.
        Deque<BiConsumer<String, Object>> open = new ArrayDeque<>();
        open.push((ignored, value) -> root.add(value));
        String name = null;
        for (Token token = scanner.next(); token != Token.END; token = scanner.next()) {
            switch (token) {
                case NAME -> name = scanner.string();
                case BEGIN_OBJECT -> {
                    Map<String, Object> map = new LinkedHashMap<>();
                    open.element().accept(name, map);
                    open.push(map::put);
                }
                case BEGIN_ARRAY -> {
                    List<Object> list = new ArrayList<>();
                    open.element().accept(name, list);
                    open.push((ignored, value) -> list.add(value));
                }
                case END_OBJECT, END_ARRAY -> open.pop();
                case STRING -> open.element().accept(name, scanner.string());
                case NUMBER -> open.element().accept(name, JsonNumbers.toNumber(scanner.token()));
                case TRUE, FALSE -> open.element().accept(name, token == Token.TRUE);
                case NULL -> open.element().accept(name, null);
                default -> throw new AssertionError(token);
            }
        }
        return root.get(0);
    }

    private static Object decodeWithCodec(Json json, Type type, Codec codec) {
        Object value;
        try {
            value = codec.decode(json.text(), type);
        } catch (Exception | StackOverflowError e) { // Codecs recurse, and other programs decide how deep a value is.
            throw wrongType(json, type, ": the Codec threw " + e, e);
        }
        Type raw = type instanceof ParameterizedType generic ? generic.getRawType() : type;
        if (value != null && raw instanceof Class<?> c && !c.isInstance(value)) {
            throw wrongType(json, type, ": the Codec returned a " + value.getClass().getTypeName(), null);
        }
        return value;
    }

    private static boolean isNumber(Json json) {
        char first = json.firstCharacter();
        return first == '-' || Character.isDigit(first);
    }

    /** Returns the error for a value that does not fit. It names only the value's kind, since values can be secret. */
    private static RejectedException wrongType(Json json, Type type, String detail, Throwable cause) {
        String kind = switch (json.firstCharacter()) {
            case '{' -> "an object";
            case '[' -> "an array";
            case '"' -> "a string";
            case 't', 'f' -> "a boolean";
            case 'n' -> "null";
            default -> "a number";
        };
        String message = "cannot decode " + kind + " as " + type.getTypeName() + detail;
        return new RejectedException("wrong_type", 0, message, cause);
    }
}
