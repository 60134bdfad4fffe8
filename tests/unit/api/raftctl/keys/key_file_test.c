#include "api/raftctl/keys/key_file.h"

#include "tests/support/check_main.h"

#include <inttypes.h>
#include <stdlib.h>

enum { ENTRY_MAX = 1000, TEXT_SIZE = 4096 };

static struct reader reader;
static char parsed[TEXT_SIZE];
static char loss[TEXT_SIZE]; /* The last one, as "LINE: TEXT". */

/* Appends "LINE:KEY=VALUE;", with the TTL after a slash. */
static bool on_entry(void *context, const struct entry *entry) {
    fprintf(context, "%" PRIu64 ":%.*s=%.*s", entry->line, (int)entry->key.size, entry->key.data, (int)entry->value.size,
            entry->value.data);
    fprintf(context, entry->ttl_ms > 0 ? "/%" PRIu64 ";" : ";", entry->ttl_ms);
    return true;
}

static void on_loss(void *context, uint64_t line, const char *text) {
    (void)context;
    snprintf(loss, sizeof loss, "%" PRIu64 ": %s", line, text);
}

/* Returns the entries, or "line N: CAUSE". */
static const char *parse_bytes(const char *bytes, size_t size, const char *encoding, size_t chunk_bytes) {
    FILE *file = fmemopen((char *)bytes, size, "r");
    FILE *out = fmemopen(parsed, sizeof parsed, "w");
    parsed[0] = loss[0] = '\0';
    ck_assert(file != nullptr && out != nullptr);
    reader = (struct reader){.on_entry = on_entry, .on_loss = on_loss, .context = out};
    source_open(&reader.source, file, encoding, ENTRY_MAX);
    reader.source.chunk_bytes = chunk_bytes;
    bool is_valid = key_file_read(&reader);
    fclose(out);
    fclose(file);
    if (!is_valid) {
        snprintf(parsed, sizeof parsed, "line %" PRIu64 ": %s", reader.source.error_line, reader.source.error);
    }
    return parsed;
}

static const char *parse(const char *text) {
    return parse_bytes(text, strlen(text), nullptr, SOURCE_CHUNK_BYTES);
}

static const struct {
    enum reader_format format;
    const char *text;
    const char *entries;
} valid[] = {
    {READER_EMPTY, "\n# nothing\n", ""},
    {READER_DOTENV, "# c\nA=1\n\n  export B = two words  # c\nC=#fff\nD= # c\nexport=x\nE=a=b",
     "2:A=1;4:B=two words;5:C=#fff;6:D=;7:export=x;8:E=a=b;"},
    {READER_DOTENV, "A=\"x\\n\\\"y\\\" # \\d\" # c\nB='it'\\''s \\n'\nC=\"1\n# 2\"\nD=''\n//r/:t=1\n",
     "1:A=x\n\"y\" # \\d;2:B=it's \\n;3:C=1\n# 2;5:D=;6://r/:t=1;"},
    {READER_OBJECT, "// c\n{\n \"a\\u00e4\": \"x\", # c\n \"n\": 10000000000000000001,\n \"o\": {\"p\":[1e2]},\n}\n",
     "3:a\xC3\xA4=\"x\";4:n=10000000000000000001;5:o={\"p\":[1e2]};"},
    {READER_DOTENV, ";A=1\n//c\n/* B=1\n*/\nC=C:\\d\\\nexport D=x -y=z\nE=host=h user=u\n",
     "5:C=C:\\d\\;6:D=x -y=z;7:E=host=h user=u;"},
    {READER_OBJECT, "//c\n/* \" */{/**/\"a\"/*\n*/://=\n1/*}*/,\"b\":[1,//]\n\"/*#\"#\"\n]}//",
     "2:a=1;4:b=[1,   \n\"/*#\"  \n];"},
    {READER_CONSUL, "[{\"key\":\"a\", // it's \"}\n\"flags\":0,/*\n*/\"value\":\"//8=\"}]", "1:a=\xFF\xFF;"},
    {READER_EXPORT, "{ // c\n\"op\":\"put\",\"key\":\"a\",/* c */\"value\":1}", "1:a=1;"},
    {READER_LIST,
     "{\"index\":4,\"entries\":[{\"key\":\"a\",\"value\":\"h\",\"modified\":4}],\"more\":true}\n"
     "{\"entries\":[{\"key_base64\":\"Yg==\",\"value\":1}],\"index\":4,\"more\":false}",
     "1:a=\"h\";2:b=1;"},
    {READER_OBJECT, "{}", ""},
    {READER_OBJECT, "{\"key\":\"a\",\"value\":\"b\"}", "1:key=\"a\";1:value=\"b\";"},
    {READER_OBJECT, "{\"header\":\"x\",\"count\":1}", "1:header=\"x\";1:count=1;"},
    {READER_CONSUL,
     "[\n\t{\n\t\t\"key\": \"a/\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t},\n{\"key\":\"b\",\"flags\":0,\"namespace\":\"default\",\"value\":\"eA==\"}]",
     "2:a/=;7:b=x;"},
    {READER_CONSUL, "[{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":0,\"Value\":null}]\n[]", "1:a=;"},
    {READER_ETCDCTL, "{\"header\":{\"cluster_id\":14841639068965178418,\"revision\":1}}\n", ""},
    {READER_ETCDCTL,
     "{\"header\":{\"revision\":3},\"kvs\":[{\"key\":\"YQ==\",\"mod_revision\":2},{\"key\":\"Yg==\",\"value\":\"eA==\","
     "\"lease\":7587869753470548489}],\"count\":2}",
     "1:a=;1:b=x;"},
    {READER_EXPORT, "{\"op\":\"put\",\"key\":\"a\",\"value\":1.0}", "1:a=1.0;"},
    {READER_EXPORT,
     "{\"key\":\"a\",\"value\":null}\n\n{\"op\":\"set\",\"key_base64\":\"Yg==\",\"value_base64\":\"eA==\",\"ttl_ms\":5}\n",
     "1:a=null;3:b=x/5;"},
    {READER_EXPORT, "{\"op\":\"put\",\"key\":\"a\",\"value\":[  1 ],\"note\":\"[\\r\\n1\\n]\"}", "1:a=[\r\n1\n];"},
    {READER_EXPORT, "{\"op\":\"put\",\"key\":\"a\",\"value\":[ 2],\"note\":\"[\\n1]\"}", "1:a=[ 2];"},
    {READER_EXPORT, "{\"op\":\"put\",\"key\":\"a\",\"value\":[1],\"note\":\"[1]\\n\"}", "1:a=[1];"},
    {READER_EXPORT, "{\"op\":\"put\",\"key\":\"a\",\"value\":[\" \"],\"note\":\"[\\\"\\n\\\"]\"}", "1:a=[\" \"];"},
    {READER_EXPORT, "{\"op\":\"put\",\"key\":\"a\",\"value\":1,\"note\":7}", "1:a=1;"},
    {READER_EXPORT, "{\n \"key\": \"a\",\n \"op\": \"put\",\n \"value\": 1\n}\n", "1:a=1;"},
    {READER_EXPORT,
     "{\"grant\":{\"ID\":\"-7\",\"TTL\":\"9\"}}\n{\"put\":{\"key\":\"YQ==\",\"value\":\"eA==\",\"lease\":\"-7\"}}\n"
     "{\"put\":{\"key\":\"Yg==\",\"value\":\"\"}}\n",
     "2:a=x/9000;3:b=;"},
};

/* Encodes ASCII text with a byte order mark, in units of `width` bytes. Returns the size. */
static size_t encode_text(const char *text, size_t width, bool is_big_endian, const char *line_end, char *out) {
    char converted[TEXT_SIZE] = "";
    for (; *text != '\0'; text++) {
        strcat(converted, *text == '\n' ? line_end : (char[]){*text, '\0'});
    }
    if (width == 1) {
        return (size_t)sprintf(out, "\xEF\xBB\xBF%s", converted);
    }
    size_t count = strlen(converted) + 1;
    for (size_t i = 0; i < count * width; i++) {
        uint32_t unit = i < width ? 0xFEFF : (unsigned char)converted[i / width - 1];
        out[i] = (char)(unit >> 8 * (is_big_endian ? width - 1 - i % width : i % width));
    }
    return count * width;
}

START_TEST(each_format_is_read_in_each_encoding_and_with_each_line_end) {
    static const char *const line_ends[] = {"\n", "\r\n", "\r"};
    static const char *const encodings[] = {nullptr, "UTF-16", "UTF-32"};
    for (size_t i = 0; i < sizeof valid / sizeof valid[0]; i++) {
        ck_assert_str_eq(parse(valid[i].text), valid[i].entries);
        ck_assert_int_eq(reader.format, valid[i].format);
        for (size_t variant = 0; variant < 18; variant++) {
            char bytes[TEXT_SIZE];
            size_t size = encode_text(valid[i].text, 1U << variant % 3, variant >= 9, line_ends[variant / 3 % 3], bytes);
            ck_assert_str_eq(parse_bytes(bytes, size, encodings[variant % 3], 5), valid[i].entries);
        }
    }
}
END_TEST

#define BYTES(literal) literal, sizeof(literal) - 1
#define NOT_UTF8       "this is not text in UTF-8; name the file's encoding with --encoding"

static const struct {
    const char *encoding;
    const char *bytes;
    size_t size;
    const char *result; /* The beginning of what parse_bytes returns. */
} encoded[] = {
    {"UTF-16LE", BYTES("A\0=\0\xE4\0\x3D\xD8\x00\xDE"), "1:A=ä😀;"},
    {"UTF-16LE",
     BYTES("\xFF\xFE"
           "A\0=\0x\0"),
     "1:A=x;"},
    {"windows-1252", BYTES("A=\x80\xE4"), "1:A=€ä;"},
    {"SHIFT_JIS", BYTES("A=\"\x95\x5C\""), "1:A=表;"},          /* Its second byte is that of a backslash. */
    {"ISO-2022-JP", BYTES("A=\x1B$BF|K\\\x1B(B"), "1:A=日本;"}, /* The decoder has a state. */
    {"CP1258", BYTES("A=ba"), "1:A=ba;"}, /* The decoder holds back a letter that an accent may follow. */
    {nullptr, BYTES("A=ä😀"), "1:A=ä😀;"},
    {nullptr,
     BYTES("\xFF\xFE"
           "A\0=\0x\0"),
     "line 1: " NOT_UTF8},
    {nullptr, BYTES("A\0=\0x\0"), "line 1: " NOT_UTF8},
    {nullptr, BYTES("#\xF4\x8F\xBF\xBF\n#\xF4\x90\x80\x80"), "line 2: " NOT_UTF8}, /* Beyond U+10FFFF. */
    {nullptr, BYTES("#\xF8\x88\x80\x80\x80"), "line 1: " NOT_UTF8},
    {nullptr, BYTES("\0A\0=\0x"), "line 1: " NOT_UTF8},
    {nullptr, BYTES("#\0A\0"), "line 1: " NOT_UTF8},
    {nullptr, BYTES("{\0}\0"), "line 1: " NOT_UTF8},
    {nullptr, BYTES("A=1\r\nB\0=\0x\0"), "line 2: " NOT_UTF8},
    {nullptr, BYTES("A=1\nB=K\xF6ln\nC=3\n"), "line 2: " NOT_UTF8},
    {nullptr, BYTES("{\n\"a\": \"\xE4\"}"), "line 2: " NOT_UTF8},
    {nullptr, BYTES("{}\n\n\xC3"), "line 3: " NOT_UTF8},
    {nullptr, BYTES("=1\n\xFF"), "line 1: the name before"},
    {nullptr, BYTES("raftsnap\6\0\0\xFF"), "line 1: this is a backup"},
    {nullptr, BYTES("raftsnap\t=1"), "1:raftsnap=1;"},
    {"UTF-16LE", BYTES("A\0=\0\n\0\x3D\xD8"), "line 2: this is not text in UTF-16LE; name the file's true encoding"},
    {"UTF-16LE", BYTES("A\0=\0\x00\xDEx\0"), "line 1: this is not text in UTF-16LE"},
    {"UTF-16LE", BYTES("A\0=\0x"), "line 1: this is not text in UTF-16LE"},
    {"WINDOWS-1252", BYTES("A=1\nB=\x81"), "line 2: this is not text in WINDOWS-1252"},
    {"WINDOWS-1252", BYTES("A\0=\0x\0"), "line 1: this is not text in WINDOWS-1252"},
    {"no such name", BYTES("A=1"), "line 0: cannot be decoded"},
};

START_TEST(text_is_utf8_or_has_the_named_encoding) {
    for (size_t chunk_bytes = 1; chunk_bytes <= encoded[_i].size + 1; chunk_bytes++) {
        parse_bytes(encoded[_i].bytes, encoded[_i].size, encoded[_i].encoding, chunk_bytes);
        ck_assert_msg(strstr(parsed, encoded[_i].result) == parsed, "reads of %zu bytes: %s", chunk_bytes, parsed);
    }
}
END_TEST

START_TEST(a_chunk_may_grow_by_decoding) {
    static char text[SOURCE_CHUNK_BYTES + 8] = "#";
    memset(text + 1, 0x80, SOURCE_CHUNK_BYTES); /* Each euro sign takes three bytes in UTF-8. */
    strcpy(text + 1 + SOURCE_CHUNK_BYTES, "\nA=\x80");
    ck_assert_str_eq(parse_bytes(text, strlen(text), "WINDOWS-1252", SOURCE_CHUNK_BYTES), "2:A=€;");
}
END_TEST

START_TEST(errors_name_line_and_cause) {
    static const char *const cases[][2] = {
        {"A=1\nB C\n", "line 2: expected NAME=VALUE"},
        {"A=1\nB: 2\n", "line 2: expected NAME=VALUE"},
        {"key\nvalue\n", "line 2: expected NAME=VALUE"},
        {"NAME\xC2\xA0=1\n", "line 1: the name has a no-break space"},
        {"A=1\n=2\n", "line 2: the name before"},
        {"A=1\nB=\"x\nC=2\n", "line 2: the closing quote"},
        {"A='x\nB='y'\n", "line 1: the closing quote"},
        {"A=\"x\"y\n", "line 1: text follows"},
        {"A=1\n//B=1\n", "line 2: the name begins with a symbol"},
        {"!A=1\n", "line 1: the name begins with a symbol"},
        {"A=1\nA+=2\n", "line 2: only '=' assigns"},
        {"B:=3\n", "line 1: only '=' assigns"},
        {"[{\"key\":\"a\",\"value\":\"test\"}]", "line 1: the entry lacks the \"flags\""},
        {"[{\"key\":\"a\",\"flags\":0,\"value\":\"\"},\n{\"key\":\"a\",\"flags\":0,\"value\":\"\",\"namespace\":\"n\"}]",
         "line 2: the entry has another namespace"},
        {"{\"index\":1,\"term\":1,\"result\":{}}", "line 1: this is a response of /v1/query"},
        {"{\"type\":\"about:blank\",\"status\":503,\"code\":\"no_leader\"}", "line 1: this is an error response"},
        {"{\"error\":\"e\",\"code\":3,\"message\":\"e\"}", "line 1: this is an error response"},
        {"{\"a\":[\n/* 1]}", "line 2: the comment that begins with /* has no end"},
        {"\x1F\x8B\x08", "line 1: this is not a text file"},
        {"{\n\"a\": 1\n\"b\": 2}", "line 2: invalid JSON: expected ','"},
        {"{\n\"a\": 'x'}", "line 2: invalid JSON at ''', a single quote"},
        {"{\"a\": 1,\n\"b\": 2", "line 2: invalid JSON: the file ends"},
        {"{\"a\": 1}\nx", "line 2: invalid JSON: more text"},
        {"[{\"key\":\"a\",\"flags\":0,\n\"value\":\"x y\"}]", "line 2: \"value\" is not base64"},
        {"[\n1]", "line 2: expected {\"key\""},
        {"{\"header\":{\"revision\":1},\"kvs\":[{\"key\":\"YQ==\"},\n{\"key\":\"Y", "line 2: invalid JSON: the file ends"},
        {"{\"op\":\"put\",\"key\":\"a\",\"value\":1\n{\"op\":\"put\"}", "line 1: invalid JSON: the line ends"},
        {"{\"op\":\"delete\",\"key\":\"a\"}", "line 1: an export has only put and set"},
        {"{\"op\":\"set\",\"key\":\"a\",\"value\":1,\"ttl\":5}", "line 1: unknown member \"ttl\""},
        {"{\"op\":\"set\",\"key\":\"a\",\"value\":1,\"ttl_ms\":0}", "line 1: \"ttl_ms\" must"},
        {"{\"op\":\"put\",\"key\":\"a\"}", "line 1: the entry has no \"value\""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ck_assert_msg(strstr(parse(cases[i][0]), cases[i][1]) == parsed, "%s: %s", cases[i][0], parsed);
    }
}
END_TEST

START_TEST(window_is_limited_by_the_entry_and_not_by_the_file) {
    char text[TEXT_SIZE] = "{\"header\":{\"revision\":1},\"kvs\":[";
    for (size_t i = 0; i < 200; i++) {
        strcat(text, "{\"key\":\"YQ==\"},");
    }
    strcat(text, "]}");
    ck_assert_uint_eq(strlen(parse_bytes(text, strlen(text), nullptr, 16)), 200 * strlen("1:a=;"));
    ck_assert_uint_le(reader.source.capacity, 2 * (size_t)ENTRY_MAX);
    strcpy(text, "{\"index\":12,\"entries\":[");
    for (size_t i = 0; i < 100; i++) {
        strcat(text, "{\"key\":\"a\",\"value\":1},");
    }
    strcat(text, "],\"more\":true}");
    ck_assert_uint_eq(strlen(parse_bytes(text, strlen(text), nullptr, 16)), 100 * strlen("1:a=1;"));
    ck_assert_ptr_nonnull(strstr(loss, "lacks the rest"));
    snprintf(text, sizeof text, "A=1\nB=\"%0*d\"", 3 * ENTRY_MAX, 0);
    ck_assert_ptr_nonnull(strstr(parse_bytes(text, strlen(text), nullptr, 16), "line 2: the entry is too large"));
}
END_TEST

START_TEST(losses_are_reported) {
    static const char *const cases[][2] = {
        {"{\"header\":{},\"kvs\":[{\"key\":\"Yg==\"},\n{\"key\":\"YQ==\",\"lease\":5}]}", "2: the key has a lease"},
        {"{\"header\":{},\"kvs\":[{\"key\":\"Yg==\"}],\n\"more\":true}", "2: the list has \"more\":true"},
        {"[{\"key\":\"a\",\"flags\":42,\"value\":\"\"},\n{\"key\":\"b\",\"flags\":0,\"value\":\"\"}]",
         "1: the key would lose"},
        {"[{\"Key\":\"a\",\"Flags\":0,\"Value\":null,\"Session\":\"adf4238a\"}]", "1: a session has acquired"},
        {"{\"op\":\"put\",\"key\":\"a\",\"value\":1,\"at_ms\":0}", "1: a service's timer"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        parse(cases[i][0]);
        ck_assert_msg(strstr(loss, cases[i][1]) == loss, "%s: %s", cases[i][0], loss);
    }
    parse("[{\"Key\":\"a\",\"Flags\":0,\"Value\":null,\"LockIndex\":0,\"Session\":\"\"}]");
    ck_assert_str_eq(loss, "");
    ck_assert_str_eq(parse("[{\"key\":\"a\",\"flags\":3304740253564472344,\"value\":\"\"}]"), "");
    ck_assert(reader.consul_locks == 1 && loss[0] == '\0');
}
END_TEST

START_TEST(dotenv_reports_a_loss_where_other_readers_differ) {
    static const char *const cases[][3] = {
        {"A='it\\'s' # c\nB='a\\''", "1:A=it's;2:B=a';", ""},
        {"A='$B'\nB=5$ $1\nC=\"\\d\\\\b\"\nD=a #b", "1:A=$B;2:B=5$ $1;3:C=\\d\\b;4:D=a;", ""},
        {"A=abc\nB=5$", "1:A=abc;2:B=5$;", ""},
        {"A=1\nB=${A}", "1:A=1;2:B=${A};", "2: ${...}"},
        {"A='${B}'", "1:A=${B};", "1: ${...}"},
        {"A=\"x/$B\"", "1:A=x/$B;", "1: ${...}"},
        {"A=pa$$", "1:A=pa$$;", "1: ${...}"},
        {"A\nB=1\nexport C_1 \n", "2:B=1;", "3: the name has no '='"},
        {"A= #fff", "1:A=;", "1: '#' begins"},
        {"A=a\t#b", "1:A=a;", "1: '#' begins"},
        {"A='C:\\d\\' # c\nB='x'", "1:A=C:\\d\\;2:B=x;", "1: docker compose or"},
        {"A='a\\\\b'", "1:A=a\\\\b;", "1: docker compose or"},
        {"A='a\\'\\''b'", "1:A=a\\'b;", "1: docker compose or"},
        {"A=\"C:\\bin\"", "1:A=C:\\bin;", "1: docker compose or"},
        {"A=\"5\\$\"", "1:A=5$;", "1: docker compose or"},
        {"A=one\\\nB=2", "1:A=one\\;2:B=2;", "1: a backslash does not continue"},
        {"A=\"one\\\ntwo\"", "1:A=one\\\ntwo;", "1: a backslash does not continue"},
        {"export A=1 B=2", "1:A=1 B=2;", "1: the second assignment"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *expected = cases[i][2];
        ck_assert_str_eq(parse(cases[i][0]), cases[i][1]);
        ck_assert_msg(strncmp(loss, expected, expected[0] != '\0' ? strlen(expected) : 1) == 0, "%s: %s", cases[i][0],
                      loss);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, dotenv_reports_a_loss_where_other_readers_differ);
    tcase_add_test(tcase, each_format_is_read_in_each_encoding_and_with_each_line_end);
    tcase_add_loop_test(tcase, text_is_utf8_or_has_the_named_encoding, 0, sizeof encoded / sizeof encoded[0]);
    tcase_add_test(tcase, a_chunk_may_grow_by_decoding);
    tcase_add_test(tcase, errors_name_line_and_cause);
    tcase_add_test(tcase, window_is_limited_by_the_entry_and_not_by_the_file);
    tcase_add_test(tcase, losses_are_reported);
}

CHECK_MAIN(add_tests)
