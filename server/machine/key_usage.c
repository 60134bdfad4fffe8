#include "server/machine/key_usage.h"

#include "server/base/min_max.h"
#include "server/base/work.h"
#include "server/machine/btree/key_walk.h"

/* The work of a page, in the units of work.h. It takes less time than a turn of a whole list. */
static constexpr uint64_t PAGE_UNITS = 2000;
/* The work of reporting a folder, and the bytes of its name that add a unit. They also limit the size of a response. */
static constexpr uint64_t FOLDER_UNITS = 4;
static constexpr uint64_t NAME_BYTES_PER_UNIT = 16;

/* Returns the key's folder below the prefix, which is empty if there is none. */
static struct json_span find_folder(struct json_span key, size_t prefix_size) {
    const size_t skipped = MAX(prefix_size, 1);
    const char *slash = key.size > skipped ? memchr(key.data + skipped, '/', key.size - skipped) : nullptr;
    return (struct json_span){key.data, slash != nullptr ? (size_t)(slash - key.data) + 1 : 0};
}

static void report_folder(const struct key_usage_query *query, struct json_span folder, struct key_usage usage) {
    if (usage.keys > 0) {
        query->on_folder(query->context, folder, usage);
    }
}

struct key_usage_page key_usage_count_page(const struct key_source *source, const void *state,
                                           const struct key_usage_query *query) {
    struct key_walk walk =
        key_walk_open(source->tree(state), &(struct key_query){.prefix = query->prefix, .after = query->after});
    struct key_usage_page page = {};
    struct json_span folder = {"", 0};
    struct key_usage usage = {};
    uint64_t units = 0;
    while (units < PAGE_UNITS && key_walk_next(&walk) == KEY_WALK_FOUND) {
        const struct json_span key = key_walk_name(&walk);
        const struct json_span found = find_folder(key, query->prefix.size);
        if (found.size > 0 && key_compare(found, folder) != 0) {
            report_folder(query, folder, usage);
            folder = found;
            usage = (struct key_usage){};
            units += FOLDER_UNITS + (folder.size / NAME_BYTES_PER_UNIT);
        }
        key_usage_add(found.size > 0 ? &usage : &page.direct, (struct key_usage){source->count_bytes(walk.pair), 1});
        units += work_units(1, key.size);
    }
    report_folder(query, folder, usage);
    if (units >= PAGE_UNITS) {
        page.last_key = key_walk_name(&walk);
    }
    return page;
}
