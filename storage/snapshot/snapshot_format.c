#include "storage/snapshot/snapshot_format.h"

#include "server/base/memory.h"
#include "storage/bytes.h"

#include <assert.h>
#include <string.h>

/* The version is VERSION plus the feature level, as far as the header records that. */
enum { VERSION = 1, MAGIC_SIZE = 8, NUMBERS_AT = MAGIC_SIZE + 1, NUMBER_COUNT = 6 };
enum { VERSION_NEWEST = VERSION + SNAPSHOT_FORMAT_HEAD_LEVEL_MAX };
enum { CLUSTER_AT = NUMBERS_AT + 8 * NUMBER_COUNT, MACHINE_AT = CLUSTER_AT + STORAGE_CLUSTER_ID_SIZE };

_Static_assert(MACHINE_AT + SNAPSHOT_MACHINE_NAME_SIZE == SNAPSHOT_FORMAT_HEAD, "the head has no gap");

static const char magic[MAGIC_SIZE] = {'r', 'a', 'f', 't', 's', 'n', 'a', 'p'};
/* The table of sessions has the same magic, so raftd 0.5.0 takes the level for an unsupported version of that table. */
static const char level_magic[MAGIC_SIZE] = {'r', 'a', 'f', 't', 'd', 's', 'e', 's'};

static bool is_index(uint64_t number) {
    return number <= RAFT_NUMBER_MAX;
}

static bool is_legal(const struct snapshot_head *head) {
    return head->id.index >= 1 && is_index(head->id.index) && is_index(head->id.term) &&
           head->configuration_index <= head->id.index && head->hash_index <= head->id.index && head->level <= LEVEL_NEWEST;
}

void snapshot_format_head(const struct snapshot_head *head, char out_bytes[SNAPSHOT_FORMAT_HEAD]) {
    assert(is_legal(head));
    assert(strnlen(head->cluster_id, sizeof head->cluster_id) < sizeof head->cluster_id);
    assert(strnlen(head->machine, sizeof head->machine) < sizeof head->machine);
    const uint64_t numbers[NUMBER_COUNT] = {head->id.index, head->id.term,    head->configuration_index,
                                            head->chain,    head->hash_index, head->hash};
    memset(out_bytes, 0, SNAPSHOT_FORMAT_HEAD);
    memcpy(out_bytes, magic, MAGIC_SIZE);
    out_bytes[MAGIC_SIZE] = (char)(head->level < SNAPSHOT_FORMAT_HEAD_LEVEL_MAX ? VERSION + head->level : VERSION_NEWEST);
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        bytes_put_u64(out_bytes + NUMBERS_AT + 8 * i, numbers[i]);
    }
    memcpy(out_bytes + CLUSTER_AT, head->cluster_id, strlen(head->cluster_id));
    memcpy(out_bytes + MACHINE_AT, head->machine, strlen(head->machine));
}

/* A text that ends within `size` bytes and has only zeros behind its end; `limit` is the longest. */
static bool is_text(const char *bytes, size_t size, size_t limit) {
    size_t length = strnlen(bytes, size);
    return length <= limit && memory_rest_is_zero(bytes, length, size);
}

enum snapshot_format_error snapshot_format_parse_head(const char bytes[SNAPSHOT_FORMAT_HEAD],
                                                      struct snapshot_head *out_head) {
    if (memcmp(bytes, magic, MAGIC_SIZE) != 0) {
        return SNAPSHOT_FORMAT_MAGIC;
    }
    char version = bytes[MAGIC_SIZE];
    if (version < VERSION || version > VERSION_NEWEST) {
        return SNAPSHOT_FORMAT_VERSION;
    }
    uint64_t numbers[NUMBER_COUNT];
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        numbers[i] = bytes_get_u64(bytes + NUMBERS_AT + 8 * i);
    }
    struct snapshot_head found = {.id = {.index = numbers[0], .term = numbers[1]},
                                  .configuration_index = numbers[2],
                                  .chain = numbers[3],
                                  .hash_index = numbers[4],
                                  .hash = numbers[5],
                                  .level = (uint32_t)(version - VERSION)};
    if (!is_legal(&found) || !is_text(bytes + CLUSTER_AT, STORAGE_CLUSTER_ID_SIZE, STORAGE_CLUSTER_ID_SIZE) ||
        !is_text(bytes + MACHINE_AT, SNAPSHOT_MACHINE_NAME_SIZE, SNAPSHOT_MACHINE_NAME_SIZE - 1)) {
        return SNAPSHOT_FORMAT_VALUE;
    }
    memcpy(found.cluster_id, bytes + CLUSTER_AT, STORAGE_CLUSTER_ID_SIZE);
    memcpy(found.machine, bytes + MACHINE_AT, SNAPSHOT_MACHINE_NAME_SIZE);
    *out_head = found;
    return SNAPSHOT_FORMAT_OK;
}

void snapshot_format_lower_version(char bytes[SNAPSHOT_FORMAT_HEAD]) {
    if (bytes[MAGIC_SIZE] > VERSION_NEWEST) {
        bytes[MAGIC_SIZE] = VERSION_NEWEST;
    }
}

void snapshot_format_level(uint32_t level, char out_bytes[SNAPSHOT_FORMAT_LEVEL_RECORD]) {
    memcpy(out_bytes, level_magic, MAGIC_SIZE);
    bytes_put_u32(out_bytes + MAGIC_SIZE, level);
}

void snapshot_format_parse_level(const char bytes[SNAPSHOT_FORMAT_LEVEL_RECORD], struct snapshot_head *head) {
    uint32_t level = bytes_get_u32(bytes + MAGIC_SIZE);
    if (head->level == SNAPSHOT_FORMAT_HEAD_LEVEL_MAX && memcmp(bytes, level_magic, MAGIC_SIZE) == 0 &&
        level > head->level) {
        head->level = level;
    }
}

uint32_t snapshot_format_level_size(const struct snapshot_head *head, enum snapshot_section section) {
    return section == SNAPSHOT_SESSIONS && head->level > SNAPSHOT_FORMAT_HEAD_LEVEL_MAX ? SNAPSHOT_FORMAT_LEVEL_RECORD : 0;
}

const char *snapshot_format_unpacker(const char bytes[SNAPSHOT_FORMAT_HEAD]) {
    static const struct {
        const char *magic, *program;
    } packed[] = {{"\x1f\x8b", "gunzip"}, {"\x28\xb5\x2f\xfd", "unzstd"}, {"\xfd\x37zXZ", "unxz"}, {"BZh", "bunzip2"}};
    for (size_t i = 0; i < sizeof packed / sizeof packed[0]; i++) {
        if (memcmp(bytes, packed[i].magic, strlen(packed[i].magic)) == 0) {
            return packed[i].program;
        }
    }
    return NULL;
}
