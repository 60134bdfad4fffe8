#include "tests/unit/server/machine/properties/generator.h"

#include "tests/unit/server/machine/driver.h"

struct generator generator_create(uint64_t seed) {
    struct generator generator = {.random = (seed + 1) * UINT64_C(0x9E3779B97F4A7C15) | 1};
    for (int i = 0; i < 4; i++) { /* The first numbers of neighbouring seeds are alike. */
        draw(&generator.random);
    }
    return generator;
}

unsigned random_below(struct generator *generator, size_t bound) {
    return (unsigned)((draw(&generator->random) >> 16) % bound);
}

bool random_chance(struct generator *generator, unsigned percent) {
    return random_below(generator, 100) < percent;
}

bool random_is_odd(struct generator *generator) {
    return random_chance(generator, generator->oddity);
}

void write_literal(struct json_writer *writer, const char *text) {
    json_write_value(writer, json_span_of(text));
}

void write_long_string(struct json_writer *writer, char letter, size_t size) {
    char *text = memset(memory_alloc(size + 2), letter, size + 2);
    text[0] = text[size + 1] = '"';
    json_write_value(writer, (struct json_span){text, size + 2});
    free(text);
}

void write_any_value(struct generator *generator, struct json_writer *writer) {
    /* clang-format off */
    static const char *const values[] = {
        "null", "true", "false", "0", "-0", "1", "1.0", "1e0", "-1", "0.5", "1e999", "2147483648", "9223372036854775807",
        "9223372036854775808", "-9223372036854775809", "18446744073709551615", "18446744073709551616",
        "\"\"", "\"1\"", "\" 1\"", "\"null\"", "\"a\"", "\"\\u0061\"", "\"\\u0000\"", "\"\\ud800\"", "\"\\udc00\\ud800\"",
        "\"\\ud83d\\ude00\"", "\"\xc3\xa9\\n\\\"\"", "\"YQ\"", "\"YQ==\"",
        "[]", "[ 1 ]", "[null]", "[{}]", "[[[]]]", "{}", "{\"a\":1,\"b\":[2]}", "{ \"b\" : [2] , \"a\" : 1 }",
        "{\"a\":0,\"a\":1}", "{\"blob\":\"00ff\"}",
    };
    /* clang-format on */
    write_literal(writer, RANDOM_ITEM(generator, values));
}
