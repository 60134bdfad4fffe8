/* Any bytes as the file of `raftctl import`. The result must not depend on the size of the reads. The entries of a valid
 * file must survive an export and a second import, and must become commands that are JSON within the limit. A first
 * byte from 0xF8 on selects an encoding. The input is also tried as the value of `revert --before`. */
#include "api/raftctl/keys/key_file.h"
#include "api/raftctl/keys/batch.h"
#include "api/raftctl/keys/moment.h"
#include "server/base/memory.h"
#include "server/base/utc_text.h"
#include "server/json/utf8.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { COMMAND_MAX = 1024, ENTRY_MAX = 2048 };

struct pass {
    struct json_writer lines; /* The export of the entries. */
    struct batcher *batcher;  /* May be NULL. */
    size_t unbatched;         /* Keys that the batcher has accepted, but not yet passed on. */
};

static void require(bool truth, const char *what) {
    if (!truth) {
        fprintf(stderr, "raftctl_fuzz: %s\n", what);
        abort();
    }
}

static void on_batch(void *context, const struct batch *batch) {
    struct pass *pass = context;
    struct json_span value;
    size_t offset;
    size_t skipped = batch->is_put ? strlen(batch->command.data) + 1 : 0;
    struct json_span body = {batch->command.data + skipped, batch->command.size - skipped};
    const bool is_json = !batch->is_put || batch->put_type == nullptr;
    require(!is_json || json_scan(body.data, body.size, &value, &offset), "a command is not JSON");
    require(body.size <= COMMAND_MAX, "a command is too large");
    pass->unbatched -= batch->key_count;
}

static bool on_entry(void *context, const struct entry *entry) {
    struct pass *pass = context;
    pass->lines.need_comma = false;
    entry_write_line(&pass->lines, entry);
    json_write_bytes(&pass->lines, "\n", 1);
    if (pass->batcher != NULL && batcher_add(pass->batcher, entry) == NULL) {
        pass->unbatched++;
    }
    return true;
}

static void on_loss(void *context, uint64_t line, const char *text) {
    (void)context;
    require(line > 0 && text[0] != '\0', "a loss lacks line or cause");
}

static bool run_pass(struct pass *pass, const void *data, size_t size, const char *encoding, size_t chunk_bytes,
                     size_t entry_max) {
    struct reader reader = {.on_entry = on_entry, .on_loss = on_loss, .context = pass};
    FILE *file = fmemopen((void *)data, size, "r");
    source_open(&reader.source, file, encoding, entry_max);
    reader.source.chunk_bytes = chunk_bytes;
    bool is_valid = key_file_read(&reader);
    require(is_valid || (reader.source.error[0] != '\0' && reader.source.error_line > 0), "an error lacks line or cause");
    fclose(file);
    if (pass->batcher != NULL) {
        batcher_flush(pass->batcher);
        batcher_destroy(pass->batcher);
        require(pass->unbatched == 0, "the batches do not have all keys");
    }
    return is_valid;
}

static bool have_same_lines(const struct pass *left, const struct pass *right) {
    return left->lines.size == right->lines.size &&
           (left->lines.size == 0 || memcmp(left->lines.data, right->lines.data, left->lines.size) == 0);
}

/* Returns the encoding that the first byte selects, or nullptr. 0xFE and 0xFF begin a byte order mark, and so stay. */
static const char *take_encoding(const uint8_t **data, size_t *size) {
    static const char *const names[] = {"WINDOWS-1252", "WINDOWS-1258", "SHIFT_JIS", "GB18030",
                                        "ISO-2022-JP",  "UTF-32LE",     "UTF-16",    "UTF-16"};
    const uint8_t first = **data;
    const size_t taken = first >= 0xF8 && first < 0xFE && *size > 1;
    *data += taken;
    *size -= taken;
    return first >= 0xF8 ? names[first - 0xF8] : nullptr;
}

/* The same text in UTF-16 must have the same entries. */
static void check_other_encoding(const uint8_t *data, size_t size, const struct pass *whole, bool is_valid) {
    char *text = memory_alloc(2 * size), *from = (char *)data, *to = text;
    size_t space = 2 * size;
    iconv_t encoder = iconv_open("UTF-16BE", "UTF-8");
    require(iconv(encoder, &from, &size, &to, &space) == 0, "UTF-8 cannot be converted");
    (void)iconv_close(encoder);
    struct pass pass = {};
    require(run_pass(&pass, text, (size_t)(to - text), "UTF-16BE", 5, ENTRY_MAX) == is_valid &&
                (!is_valid || have_same_lines(whole, &pass)),
            "the encoding changes the entries");
    json_writer_discard(&pass.lines);
    free(text);
}

/* A time means the same in the form in which raftctl prints it. */
static void check_moment(const uint8_t *data, size_t size) {
    constexpr uint64_t NOW_MS = 1767225600000;
    constexpr uint64_t YEAR_10000_MS = 253402300800000;
    char *text = memory_text((const char *)data, size);
    struct moment moment, again;
    if (moment_parse(text, NOW_MS, &moment) == nullptr && moment.is_time && moment.number < YEAR_10000_MS) {
        char printed[UTC_TEXT_SIZE];
        utc_text(moment.number, printed);
        require(moment_parse(printed, NOW_MS, &again) == nullptr && again.number == moment.number, "a time changes");
        require(!moment.is_relative || moment.number < NOW_MS, "a duration does not lead into the past");
    }
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct target hashmap = {.command_max = COMMAND_MAX};
    static const struct target etcd = {.is_etcd = true, .command_max = COMMAND_MAX, .operations_max = 4};
    if (size == 0) {
        return 0;
    }
    check_moment(data, size);
    const char *encoding = take_encoding(&data, &size);
    struct pass whole = {0}, chunked = {0}, again = {0};
    whole.batcher = batcher_create(&hashmap, on_batch, &whole);
    chunked.batcher = batcher_create(&etcd, on_batch, &chunked);
    bool is_valid = run_pass(&whole, data, size, encoding, SOURCE_CHUNK_BYTES, ENTRY_MAX);
    require(run_pass(&chunked, data, size, encoding, 3, ENTRY_MAX) == is_valid,
            "the size of the reads decides about validity");
    require(!is_valid || have_same_lines(&whole, &chunked), "the size of the reads changes the entries");
    if (encoding == nullptr && json_is_utf8((struct json_span){(const char *)data, size})) {
        check_other_encoding(data, size, &whole, is_valid);
    }
    /* The line around a value of the highest depth is too deep. */
    if (is_valid && whole.lines.size > 0 && size < 2 * (size_t)JSON_DEPTH_MAX) {
        require(run_pass(&again, whole.lines.data, whole.lines.size, nullptr, SOURCE_CHUNK_BYTES, 1 << 20),
                "an export is invalid");
        require(have_same_lines(&whole, &again), "an export imports as other entries");
    }
    json_writer_discard(&whole.lines);
    json_writer_discard(&chunked.lines);
    json_writer_discard(&again.lines);
    return 0;
}
