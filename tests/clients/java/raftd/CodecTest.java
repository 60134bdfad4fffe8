package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.gson.Gson;
import com.google.gson.reflect.TypeToken;
import java.io.IOException;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Tests Jackson, Gson and faulty codecs. */
final class CodecTest {
    record Settings(String name, long batch) {}

    record Tree(List<Tree> children) {}

    private static final Settings SETTINGS = new Settings("a", 9007199254740993L);
    private static final String TEXT = "{\"name\":\"a\",\"batch\":9007199254740993}";

    static List<Codec> libraries() {
        ObjectMapper json = new ObjectMapper();
        Gson gson = new Gson();
        return List.of(
                Codec.of(json::writeValueAsString, (text, type) -> json.readValue(text, json.constructType(type))),
                Codec.of(gson::toJson, gson::fromJson));
    }

    @ParameterizedTest
    @MethodSource("libraries")
    void convertsRecordsAndGenericTypes(Codec codec) {
        String text = JsonWriter.encode(Map.of("all", List.of(SETTINGS)), codec);
        assertEquals("{\"all\":[" + TEXT + "]}", text);

        Json all = Json.parse(text, codec).get("all").orElseThrow();
        assertEquals(SETTINGS, all.elements().get(0).decode(Settings.class));
        Type type = TypeToken.getParameterized(List.class, Settings.class).getType();
        assertEquals(List.of(SETTINGS), all.decode(type));
        assertThrows(IllegalArgumentException.class, () -> Json.parse(all.text()).decode(type));
    }

    @ParameterizedTest
    @MethodSource("libraries")
    void builtInTypesBypassTheCodec(Codec codec) {
        String text = "{\"id\":9007199254740993,\"price\":1.10}";
        Map<?, ?> map = Json.parse(text, codec).decode(Map.class);
        assertEquals(Map.of("id", 9007199254740993L, "price", new BigDecimal("1.10")), map);
        assertEquals(text, JsonWriter.encode(map, codec));
    }

    @ParameterizedTest
    @MethodSource("libraries")
    void rejectsWhatDoesNotFit(Codec codec) {
        assertEquals("wrong_type",
                assertThrows(RejectedException.class, () -> Json.parse("[1]", codec).decode(Settings.class)).code());
        assertThrows(IllegalArgumentException.class, () -> Json.parse("\"AAAA\"", codec).decode(byte[].class));
        assertThrows(IllegalArgumentException.class, () -> JsonWriter.encode(new Settings("\ud83d", 1), codec));

        Tree cycle = new Tree(new ArrayList<>());
        cycle.children().add(cycle);
        assertThrows(IllegalArgumentException.class, () -> JsonWriter.encode(cycle, codec));
    }

    @Test
    void textOfACodecMustBeOneValue() {
        for (String text : Arrays.asList(null, "", "1,\"op\":\"delete\"", "{", "NaN")) {
            Codec codec = Codec.of(value -> text, (json, type) -> null);
            Exception e = assertThrows(IllegalArgumentException.class, () -> JsonWriter.encode(SETTINGS, codec));
            assertTrue(e.getMessage().startsWith("cannot encode raftd.CodecTest$Settings: the Codec returned "), text);
        }
        Codec pretty = Codec.of(value -> "{\n  \"a\": 1.10\n}\n", (json, type) -> null);
        assertEquals("[{\n  \"a\": 1.10\n}]", JsonWriter.encode(List.of(SETTINGS), pretty));
    }

    @Test
    void exceptionOfACodecIsTheCause() {
        IOException failure = new IOException("broken");
        Codec codec = Codec.of(value -> {
            throw failure;
        }, (json, type) -> {
            throw failure;
        });
        Json json = Json.parse(TEXT, codec);
        assertSame(failure, assertThrows(RejectedException.class, () -> json.decode(Settings.class)).getCause());
        assertSame(failure,
                assertThrows(IllegalArgumentException.class, () -> JsonWriter.encode(SETTINGS, codec)).getCause());
    }

    @Test
    void resultOfACodecMustHaveTheType() {
        Json json = Json.parse(TEXT, Codec.of(value -> TEXT, (text, type) -> text));
        for (Type type : List.of(Settings.class, TypeToken.getParameterized(List.class, Long.class).getType())) {
            Exception e = assertThrows(RejectedException.class, () -> json.decode(type));
            assertTrue(e.getMessage().endsWith("the Codec returned a java.lang.String"), e.getMessage());
        }
    }
}
