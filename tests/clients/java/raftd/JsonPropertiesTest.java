package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.ParserInputs.utf8;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** Tests properties of JSON on seeded random input. */
final class JsonPropertiesTest {
    private static final JsonFactory JACKSON = new JsonFactory();

    private final Random random = new Random(1);

    @Test
    void valuesSurviveARoundTrip() {
        for (int i = 0; i < 2000; i++) {
            Object value = ParserInputs.value(random, 4);
            String text = JsonWriter.encode(value, null);
            assertTrue(jacksonAccepts(utf8(text)), text);
            Object decoded = Json.parse(utf8(text), null).decode(Object.class);
            assertEquals(value, decoded, text);
            assertEquals(text, JsonWriter.encode(decoded, null));
        }
    }

    @Test
    void doublesSurviveARoundTrip() {
        random.longs(2000).mapToDouble(Double::longBitsToDouble).filter(Double::isFinite).forEach(
                value -> assertEquals(value, Json.parse(JsonWriter.encode(value, null)).decode(double.class)));
    }

    @Test
    void membersAndElementsHaveTheTextOfTheirValues() {
        for (int i = 0; i < 500; i++) {
            Map<String, Object> map = ParserInputs.map(random, 3);
            Json object = toJson(map);
            map.forEach((name, value) -> assertEquals(toJson(value), object.get(name).orElseThrow(), object.text()));

            List<Object> list = ParserInputs.list(random, 3);
            assertEquals(list.stream().map(JsonPropertiesTest::toJson).toList(), toJson(list).elements());
        }
    }

    @Test
    void aViewEqualsACopyAtAnyLevelOfAResponse() {
        for (int i = 0; i < 500; i++) {
            Object value = ParserInputs.value(random, 3);
            Json copy = toJson(value);
            int levels = i % 5;
            String text = " {\"v\":0, \"v\" : ".repeat(levels) + copy.text() + " ,\"w\":[1]}".repeat(levels) + " \n";
            Json view = Json.parse(utf8(text), null);
            for (int level = 0; level < levels; level++) {
                view = view.view("v").orElseThrow();
            }
            assertEquals(copy, view, text);
            assertEquals(copy.hashCode(), view.hashCode(), text);
            assertEquals(copy.elements(), view.elements(), text);
            assertEquals(value, view.decode(Object.class), text);
        }
    }

    @Test
    void anObjectThatIsCutAtAnyByteIsInvalid() {
        for (int i = 0; i < 20; i++) {
            byte[] bytes = utf8(toJson(ParserInputs.map(random, 2)).text());
            for (int length = 0; length < bytes.length; length++) {
                byte[] cut = Arrays.copyOf(bytes, length);
                assertThrows(IllegalArgumentException.class, () -> Json.parse(cut, null));
            }
        }
    }

    @Test
    void acceptsTheSameMutationsAsJackson() {
        int accepted = 0;
        for (int i = 0; i < 6000; i++) {
            byte[] bytes = ParserInputs.mutate(random, utf8(toJson(ParserInputs.value(random, 2)).text()));
            Json json;
            try {
                json = Json.parse(bytes, null);
            } catch (IllegalArgumentException e) {
                json = null;
            }
            assertEquals(jacksonAccepts(bytes), json != null, () -> HexFormat.of().formatHex(bytes));
            if (json != null) {
                accepted++;
                decodeOrReject(json);
            }
        }
        assertTrue(accepted > 300, "too few valid mutations: " + accepted);
    }

    @Test
    void codePointOrderIsThatOfUtf8() {
        for (int i = 0; i < 5000; i++) {
            String prefix = ParserInputs.string(random);
            String left = prefix + ParserInputs.string(random);
            String right = prefix + ParserInputs.string(random);
            assertEquals(Integer.signum(Arrays.compareUnsigned(utf8(left), utf8(right))),
                    Integer.signum(CodePointOrder.INSTANCE.compare(left, right)));
        }
    }

    private static Json toJson(Object value) {
        return Json.parse(JsonWriter.encode(value, null));
    }

    private static void decodeOrReject(Json json) {
        for (Class<?> type : List.of(Object.class, long.class, double.class, BigInteger.class, char.class)) {
            try {
                json.decode(type);
            } catch (RejectedException e) {
                assertEquals("wrong_type", e.code());
            }
        }
    }

    private static boolean jacksonAccepts(byte[] bytes) {
        try (JsonParser parser = JACKSON.createParser(
                StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString())) {
            return parser.nextToken() != null && parser.skipChildren().nextToken() == null;
        } catch (IOException e) {
            return false;
        }
    }
}
