package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/**
 * Runs the parser on the folder {@code test_parsing} of Nicolas Seriot's JSONTestSuite (MIT License), which the
 * variable {@code JSON_SUITE} names. Files named y_* are JSON, n_* are not, and i_* are left to each parser.
 */
final class JsonSuiteTest {
    /** The open cases that a node accepts, besides all numbers. */
    private static final Set<String> ACCEPTED = Set.of(
            "i_object_key_lone_2nd_surrogate.json",
            "i_string_1st_surrogate_but_2nd_missing.json",
            "i_string_1st_valid_surrogate_2nd_invalid.json",
            "i_string_incomplete_surrogate_and_escape_valid.json",
            "i_string_incomplete_surrogate_pair.json",
            "i_string_incomplete_surrogates_escape_valid.json",
            "i_string_invalid_lonely_surrogate.json",
            "i_string_invalid_surrogate.json",
            "i_string_inverted_surrogates_U+1D11E.json",
            "i_string_lone_second_surrogate.json",
            "i_structure_500_nested_arrays.json");

    @Test
    void acceptsWhatANodeAccepts() throws IOException {
        String folder = System.getenv("JSON_SUITE");
        assumeTrue(folder != null, "JSON_SUITE names no public collection");
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> found = Files.newDirectoryStream(Path.of(folder), "[yni]_*.json")) {
            found.forEach(files::add);
        }
        assertFalse(files.isEmpty(), folder + " has no cases");
        for (Path file : files) {
            String name = file.getFileName().toString();
            byte[] bytes = Files.readAllBytes(file);
            boolean isValid = name.startsWith("y_") || name.startsWith("i_number") || ACCEPTED.contains(name);
            assertEquals(isValid, parses(bytes), name);
            if (name.startsWith("y_")) {
                Object value = Json.parse(bytes, null).decode(Object.class);
                String text = JsonWriter.encode(value, null);
                assertEquals(text, JsonWriter.encode(Json.parse(text).decode(Object.class), null), name);
            }
        }
    }

    private static boolean parses(byte[] bytes) {
        try {
            Json.parse(bytes, null);
            return true;
        } catch (IllegalArgumentException e) {
            return false;
        }
    }
}
