package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Tests the types that decode without a codec. */
final class JsonDecoderTest {
    private static final List<Class<?>> INTEGERS =
            List.of(byte.class, short.class, int.class, long.class, Long.class, BigInteger.class);

    @Test
    void decodesEachBuiltInType() {
        assertDecodes(true, "true", boolean.class, Boolean.class, Object.class);
        assertDecodes(false, "false", boolean.class);
        assertDecodes((byte) -7, "-7", byte.class, Byte.class);
        assertDecodes((short) 7, "7", short.class, Short.class);
        assertDecodes(7, "7", int.class, Integer.class);
        assertDecodes(7L, "7", long.class, Long.class, Number.class, Object.class);
        assertDecodes(0.1f, "0.1", float.class, Float.class);
        assertDecodes(-0.0, "-0", double.class, Double.class);
        assertDecodes(BigInteger.TEN, "10", BigInteger.class);
        assertDecodes(new BigDecimal("1.10"), "1.10", BigDecimal.class, Number.class, Object.class);
        assertDecodes('a', "\"a\"", char.class, Character.class);
        assertDecodes("\"\\/\b\f\n\r\t\u00e9.", "\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00E9.\"", String.class, Object.class);
        assertDecodes(Arrays.asList(1L, null), "[1,null]", List.class, Object.class);
        assertDecodes(Map.of("a", 2L), "{\"a\":1,\"a\":2}", Map.class, Object.class);
        assertDecodes(Json.parse("[1.10]"), "[1.10]", Json.class);
    }

    @Test
    void nullFitsAllButPrimitives() {
        assertDecodes(null, "null", String.class, Long.class, Boolean.class, List.class, Map.class, Object.class);
        assertDecodes(Json.parse("null"), "null", Json.class);
        assertEquals("cannot decode null as long", wrongType("null", long.class));
        wrongType("null", boolean.class);
    }

    @Test
    void convertsNoKindToAnother() {
        assertEquals("cannot decode a string as long", wrongType("\"1\"", long.class));
        assertEquals("cannot decode a number as java.lang.String", wrongType("1", String.class));
        assertEquals("cannot decode an array as java.util.Map", wrongType("[]", Map.class));
        assertEquals("cannot decode an object as java.util.List", wrongType("{}", List.class));
        assertEquals("cannot decode a boolean as int", wrongType("true", int.class));
        wrongType("1", boolean.class);
        wrongType("65", char.class);
        wrongType("\"ab\"", char.class);
    }

    @Test
    void keepsLargeIntegersExact() {
        assertDecodes(Map.of("id", 9007199254740993L), "{\"id\":9007199254740993}", Map.class);
        assertDecodes(9007199254740993L, "9007199254740993.0", long.class);
        assertDecodes(new BigDecimal("9223372036854775808"), "9223372036854775808", Object.class);
    }

    @Test
    void integersMustFitTheirType() {
        Map.of(byte.class, Byte.SIZE, short.class, Short.SIZE, int.class, Integer.SIZE, long.class, Long.SIZE)
                .forEach((type, bits) -> {
                    BigInteger min = BigInteger.ONE.shiftLeft(bits - 1).negate();
                    for (BigInteger bound : List.of(min, min.not())) {
                        assertEquals(bound.toString(), Json.parse(bound.toString()).decode(type).toString());
                        String beyond = bound.add(BigInteger.valueOf(bound.signum())).toString();
                        assertEquals("cannot decode a number as " + type + ": it is out of range",
                                wrongType(beyond, type));
                    }
                });
    }

    @Test
    void integersMayHaveAnyNotationButNoFraction() {
        for (Class<?> type : INTEGERS) {
            for (String text : List.of("100.0", "1e2", "0.1E+3", "1000e-1")) {
                assertEquals("100", Json.parse(text).decode(type).toString(), text);
            }
            for (String text : List.of("1.5", "-0.5", "15e-1", "1.0000000000000000000001")) {
                assertTrue(wrongType(text, type).endsWith("it has a fraction"), text);
            }
        }
    }

    @Test
    void hugeExponentsAreNotExpanded() {
        for (Class<?> type : INTEGERS) {
            for (String text : List.of("1e999999999", "1e-999999999", "1e2147483647", "1e99999999999")) {
                wrongType(text, type);
            }
            assertEquals("0", Json.parse("0e999999999").decode(type).toString());
        }
        assertDecodes(new BigDecimal("1e999999999"), "1e999999999", BigDecimal.class, Object.class);
        assertDecodes(0.0, "1e-999999999", double.class);
        wrongType("1e309", double.class);
        wrongType("1e39", float.class);
        assertEquals("cannot decode an array as java.util.List: a number in it does not fit: it is out of range",
                wrongType("[1e99999999999]", List.class));
    }

    @Test
    void limitsTheDigitsOfExactNumbers() {
        String most = "9".repeat(ParserLimits.MAX_DIGITS);
        assertDecodes(new BigInteger("-" + most), "-" + most, BigInteger.class);
        assertDecodes(BigInteger.TEN.pow(most.length() - 1), "1e" + (most.length() - 1), BigInteger.class);
        wrongType("1e" + most.length(), BigInteger.class);
        for (Class<?> type : List.of(long.class, BigInteger.class, BigDecimal.class, Object.class)) {
            assertTrue(wrongType(most + "9", type).endsWith("it has more than 10000 digits"));
            wrongType("9".repeat(1_000_000), type);
        }
        assertDecodes(1.0 / 3, "0." + "3".repeat(1_000_000), double.class);
    }

    @Test
    void eachCallReturnsNewMutableCollectionsInTheOrderOfTheText() {
        Json json = Json.parse("{\"z\":[1],\"a\":{},\"m\":null}");
        Map<?, ?> map = json.decode(Map.class);
        assertEquals(List.of("z", "a", "m"), List.copyOf(map.keySet()));
        ((List<?>) map.get("z")).clear();
        assertNull(map.remove("m"));
        assertEquals("{\"z\":[],\"a\":{}}", JsonWriter.encode(map, null));
        assertEquals(json.text(), JsonWriter.encode(json.decode(Map.class), null));
    }

    @Test
    void otherTypesNeedACodec() {
        for (Class<?> type : List.of(Thread.State.class, HashMap.class, String[].class)) {
            Exception e = assertThrows(IllegalArgumentException.class, () -> JsonDecoder.requireDecodable(type, null));
            assertTrue(e.getMessage().startsWith("decoding " + type.getTypeName() + " needs a Codec"));
            assertThrows(IllegalArgumentException.class, () -> Json.parse("null").decode(type));
        }
    }

    private static void assertDecodes(Object expected, String text, Class<?>... types) {
        for (Class<?> type : types) {
            assertEquals(expected, Json.parse(text).decode(type), type.getName());
        }
    }

    /** Asserts that the text does not fit the type, and returns the message after its code. */
    private static String wrongType(String text, Class<?> type) {
        RejectedException e = assertThrows(RejectedException.class, () -> Json.parse(text).decode(type));
        assertEquals("wrong_type", e.code());
        assertEquals(0, e.status());
        return e.getMessage().replaceFirst("^wrong_type: ", "");
    }
}
