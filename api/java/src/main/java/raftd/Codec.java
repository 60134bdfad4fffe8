package raftd;

import java.lang.reflect.Type;
import java.util.Objects;

/**
 * Converts an application's own types, such as records, to and from JSON. The client itself converts {@code null},
 * strings, booleans, numbers, {@code List}, {@code Map} and {@link Json}. A codec must be thread-safe.
 *
 * <p>With Jackson and with Gson:
 *
 * <pre>{@code
 * Codec.of(json::writeValueAsString, (text, type) -> json.readValue(text, json.constructType(type)))
 * Codec.of(gson::toJson, gson::fromJson)
 * }</pre>
 */
public interface Codec {
    /**
     * Converts a value to JSON.
     *
     * @param value the value, which is never null
     * @return the text of one JSON value
     * @throws Exception if the value cannot be converted; the client then throws {@link IllegalArgumentException}
     */
    String encode(Object value) throws Exception;

    /**
     * Converts JSON to a value.
     *
     * @param json the text of one JSON value
     * @param type the type of the result
     * @return an instance of the type, or null
     * @throws Exception if the text does not fit the type; the client then throws a {@link RejectedException} with the
     *     code {@code wrong_type}
     */
    Object decode(String json, Type type) throws Exception;

    /**
     * Returns a codec that consists of two functions.
     *
     * @param encoder the implementation of {@link #encode}
     * @param decoder the implementation of {@link #decode}
     * @return the codec
     */
    static Codec of(Encoder encoder, Decoder decoder) {
        Objects.requireNonNull(encoder, "encoder");
        Objects.requireNonNull(decoder, "decoder");
        return new Codec() {
            @Override
            public String encode(Object value) throws Exception {
                return encoder.encode(value);
            }

            @Override
            public Object decode(String json, Type type) throws Exception {
                return decoder.decode(json, type);
            }
        };
    }

    /** The half of a codec that writes JSON. */
    @FunctionalInterface
    interface Encoder {
        /**
         * Converts a value to JSON.
         *
         * @param value the value, which is never null
         * @return the text of one JSON value
         * @throws Exception if the value cannot be converted
         */
        String encode(Object value) throws Exception;
    }

    /** The half of a codec that reads JSON. */
    @FunctionalInterface
    interface Decoder {
        /**
         * Converts JSON to a value.
         *
         * @param json the text of one JSON value
         * @param type the type of the result
         * @return an instance of the type, or null
         * @throws Exception if the text does not fit the type
         */
        Object decode(String json, Type type) throws Exception;
    }
}
