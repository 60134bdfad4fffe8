package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** Tests the parsing of JSON, and the access to its parts. */
final class JsonTest {
    @Test
    void keepsTheTextOfAValue() {
        Json json = Json.parse(" \r\n\t{ \"a\" : [ 1.10 , \"\\u0041\" ] , \"b\":1E+2 }\n");
        assertEquals("{ \"a\" : [ 1.10 , \"\\u0041\" ] , \"b\":1E+2 }", json.text());
        assertEquals(json.text(), json.toString());
        assertEquals("1E+2", json.get("b").orElseThrow().text());
        assertEquals(List.of(Json.parse("1.10"), Json.parse("\"\\u0041\"")), json.get("a").orElseThrow().elements());
    }

    @Test
    void isEqualByText() {
        Json withCodec = Json.parse("1.10", Codec.of(value -> "0", (text, type) -> null));
        assertEquals(Json.parse("1.10"), withCodec);
        assertEquals(Json.parse("1.10").hashCode(), withCodec.hashCode());
        assertNotEquals(Json.parse("1.1"), withCodec);
    }

    @Test
    void distinguishesNullFromAnAbsentMember() {
        Json json = Json.parse("{\"a\":null,\"b\":\"null\"}");
        assertTrue(json.get("a").orElseThrow().isNull());
        assertFalse(json.get("b").orElseThrow().isNull());
        assertEquals(Optional.empty(), json.get("c"));
    }

    @Test
    void findsOnlyItsOwnMembersByTheirWholeName() {
        Json json = Json.parse("{\"inner\":{\"a\":1},\"ab\":\"a\",\"\\u0063\":2,\"\\n\":3,\"\":4}");
        assertEquals(Optional.empty(), json.get("a"));
        assertEquals(Optional.empty(), json.get("\\n"));
        assertEquals(OptionalLong.of(2), json.number("c"));
        assertEquals(OptionalLong.of(3), json.number("\n"));
        assertEquals(OptionalLong.of(4), json.number(""));
    }

    @Test
    void aMemberEndsAfterAnyQuotesAndBracketsInItsStrings() {
        for (String content : List.of("", "]", "}", "[{", "\\\"", "\\\\", "\\\\\\\"]", "\\\"}\\\\\\\\", "\\u005c")) {
            for (String format : List.of("\"%s\"", "[[\"%s\"], [] ]", "{\"%s\":{\"b\":[]}}")) {
                String value = format.formatted(content);
                Json json = Json.parse("{\"a\":" + value + ",\"b\":1}");
                assertEquals(value, json.get("a").orElseThrow().text());
                assertEquals(OptionalLong.of(1), json.number("b"), value);
            }
        }
    }

    @Test
    void takesTheLastOfEqualNames() {
        assertEquals(OptionalLong.of(2), Json.parse("{\"a\":1,\"a\":2}").number("a"));
    }

    @Test
    void otherValuesHaveNoMembersOrElements() {
        for (String text : List.of("[\"a\",1]", "\"a\"", "1", "null", "{}")) {
            assertEquals(Optional.empty(), Json.parse(text).get("a"), text);
        }
        for (String text : List.of("{\"a\":[1]}", "\"[1]\"", "1", "null", "[ ]")) {
            assertEquals(List.of(), Json.parse(text).elements(), text);
        }
    }

    @Test
    void typedAccessorsIgnoreOtherTypes() {
        Json json = Json.parse("{\"s\":\"true\",\"t\":true,\"f\":false,\"digits\":\"1\",\"n\":1}");
        assertEquals(Optional.of("true"), json.string("s"));
        assertEquals(Optional.empty(), json.string("n"));
        assertEquals(Optional.empty(), json.string("absent"));
        assertEquals(OptionalLong.empty(), json.number("digits"));
        assertEquals(OptionalLong.empty(), json.number("absent"));
        assertTrue(json.isTrue("t"));
        assertFalse(json.isTrue("s") || json.isTrue("f") || json.isTrue("absent"));
    }

    @Test
    void numberTakesOnlyIntegersThatFitALong() {
        for (long n : new long[] {Long.MIN_VALUE, -1, 0, 4128576106L, Long.MAX_VALUE}) {
            assertEquals(OptionalLong.of(n), Json.parse("{\"n\":" + n + "}").number("n"));
        }
        for (String n : List.of("9223372036854775808", "-9223372036854775809", "1.5", "1e999999999")) {
            assertEquals(OptionalLong.empty(), Json.parse("{\"n\":" + n + "}").number("n"), n);
        }
    }

    @Test
    void errorsNameTheProblemAndItsOffset() {
        assertInvalid("", "0: expected a value, but found the end of the text");
        assertInvalid("[1,]", "3: expected a value, but found ']'");
        assertInvalid("[1}", "2: expected ',' or ']', but found '}'");
        assertInvalid("{\"a\":1]", "6: expected ',' or '}', but found ']'");
        assertInvalid("{a:1}", "1: expected a member's name in double quotes, but found 'a'");
        assertInvalid("{\"a\":1,}", "7: expected a member's name in double quotes, but found '}'");
        assertInvalid("{\"a\" 1}", "5: expected ':', but found '1'");
        assertInvalid("01", "1: expected the end of the text, but found '1'");
        assertInvalid("1.e1", "2: expected a digit, but found 'e'");
        assertInvalid("1e+-1", "3: expected a digit, but found '-'");
        assertInvalid("nul", "3: expected null, but found the end of the text");
        assertInvalid("\"a", "2: expected a closing quote, but found the end of the text");
        assertInvalid("\"a\n\"", "2: expected a closing quote or an escape, but found U+000A");
        assertInvalid("\"\\x\"", "2: expected the letter of an escape, but found 'x'");
        assertInvalid("\"\\u+041\"", "3: expected a hexadecimal digit, but found '+'");
        assertInvalid("\ufeff1", "0: expected a value, but found U+FEFF");
        assertInvalid("\u0661", "0: expected a value, but found U+0661");
    }

    @Test
    void acceptsHalfOfASurrogatePairOnlyAsAnEscape() {
        assertEquals("\ud83d", Json.parse("\"\\ud83d\"").decode(String.class));
        assertInvalid("\"\ud83d\"", "1: half of a surrogate pair");
        assertInvalid("\"\ude00\ud83d\"", "1: half of a surrogate pair");
    }

    @Test
    void bytesMustBeUtf8() {
        assertEquals("\"\ufffd\"", Json.parse(HexFormat.of().parseHex("22efbfbd22"), null).text());
        for (String content : List.of("ff", "c080", "eda080", "e282", "f4908080")) {
            byte[] bytes = HexFormat.of().parseHex("22" + content + "22");
            Exception e = assertThrows(IllegalArgumentException.class, () -> Json.parse(bytes, null), content);
            assertEquals("invalid JSON: the text is not UTF-8", e.getMessage());
        }
    }

    @Test
    void bytesHaveNoControlCharacterAtAnyOffsetOfAString() {
        for (int offset = 0; offset < 40; offset++) {
            for (char c = 0; c <= '!'; c++) {
                String text = "\"" + "a".repeat(offset) + c + "\u00e9\"";
                byte[] bytes = ParserInputs.utf8(text);
                if (c < ' ') {
                    assertThrows(IllegalArgumentException.class, () -> Json.parse(bytes, null), text);
                } else {
                    assertEquals(text, Json.parse(bytes, null).text());
                }
            }
        }
    }

    @Test
    void escapesAreCheckedAfterLongRunsOfPlainCharacters() {
        String run = "a".repeat(100);
        String open = "[\"" + run + "\",\"" + run + "\\\"" + run + "\\\\\",\"" + run;
        assertEquals(List.of(run, run + "\"" + run + "\\", run),
                Json.parse(ParserInputs.utf8(open + "\"]"), null).decode(List.class));
        for (String rest : List.of("", "]", "\\", "\\\"]", "\\x\"]", "\\u12\"]")) {
            assertThrows(IllegalArgumentException.class, () -> Json.parse(ParserInputs.utf8(open + rest), null), rest);
        }
    }

    private static void assertInvalid(String text, String message) {
        Exception e = assertThrows(IllegalArgumentException.class, () -> Json.parse(text), text);
        assertEquals("invalid JSON at offset " + message, e.getMessage());
    }
}
