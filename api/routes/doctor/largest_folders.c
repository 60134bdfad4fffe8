#include "api/routes/doctor/largest_folders.h"

#include "api/permission/key_text.h"
#include "server/base/min_max.h"
#include "server/base/text.h"
#include "server/machine/btree/key_walk.h"

#include <inttypes.h>

static constexpr size_t DEPTH_MAX = 6;
/* The search descends into a folder that has this share of its parent's bytes. */
static constexpr uint64_t DOMINANT_PERCENT = 80;
/* A result is valid for a millisecond for so many counted keys. Searching then takes about 0.1 % of the node's time. */
static constexpr uint64_t KEYS_PER_VALID_MS = 20;
static constexpr uint64_t VALID_MS_MAX = UINT64_C(10) * 60 * 1000;
/* A result is outdated at once if the size of the state has changed by this share, as after a large deletion. */
static constexpr uint64_t CHANGE_PERCENT = 5;

static struct json_span get_name(const struct folder_usage *folder) {
    return (struct json_span){folder->name, folder->name_size};
}

/* -- Rankings -- */

/* Inserts a folder, unless it has no keys or is too small. */
static void rank_folder(struct folder_ranking *ranking, const struct folder_usage *folder) {
    size_t place = ranking->count;
    while (place > 0 && ranking->list[place - 1].usage.bytes < folder->usage.bytes) {
        place--;
    }
    if (folder->usage.keys == 0 || place == LARGEST_FOLDERS_MAX) {
        return;
    }
    ranking->count = MIN(ranking->count + 1, LARGEST_FOLDERS_MAX);
    memmove(&ranking->list[place + 1], &ranking->list[place], (ranking->count - 1 - place) * sizeof *folder);
    ranking->list[place] = *folder;
}

static void drop_largest(struct folder_ranking *ranking) {
    ranking->count--;
    memmove(&ranking->list[0], &ranking->list[1], ranking->count * sizeof ranking->list[0]);
}

/* -- The search -- */

void largest_folders_refresh(struct largest_folders *search, uint64_t now_ms, uint64_t state_bytes) {
    const uint64_t valid_ms = search->is_done ? MIN(search->counted_keys / KEYS_PER_VALID_MS, VALID_MS_MAX) : VALID_MS_MAX;
    const uint64_t change = MAX(state_bytes, search->state_bytes) - MIN(state_bytes, search->state_bytes);
    if (now_ms - search->begun_ms >= valid_ms || change * 100 >= search->state_bytes * CHANGE_PERCENT) {
        *search = (struct largest_folders){.begun_ms = now_ms, .state_bytes = state_bytes};
    }
}

static void on_folder(void *context, struct json_span folder, struct key_usage usage) {
    struct largest_folders *search = context;
    struct folder_usage *current = &search->level.current;
    if (key_compare(folder, get_name(current)) != 0) {
        rank_folder(&search->level.others, current);
        memcpy(current->name, folder.data, folder.size);
        current->name_size = folder.size;
        current->usage = (struct key_usage){};
    }
    key_usage_add(&current->usage, usage);
    search->counted_keys += usage.keys;
    search->total_bytes += search->depth == 0 ? usage.bytes : 0;
}

/* Adds the level's folders to the result, and descends if one of them is dominant. That folder then replaces its parent,
 * whose name would add nothing. */
static void finish_level(struct largest_folders *search) {
    struct folder_level *level = &search->level;
    const bool is_top = search->depth++ == 0;
    rank_folder(&level->others, &level->current);
    if (is_top) {
        rank_folder(&search->ranking, &(struct folder_usage){.usage = level->direct});
        search->total_bytes += level->direct.bytes;
    }
    const struct folder_usage largest = level->others.list[0];
    const uint64_t parent_bytes = is_top ? search->total_bytes : level->parent.usage.bytes;
    const bool is_dominant = level->others.count > 0 && largest.usage.bytes * 100 >= parent_bytes * DOMINANT_PERCENT;
    if (is_dominant && !is_top) {
        drop_largest(&search->ranking);
    }
    for (size_t i = 0; i < level->others.count; i++) {
        rank_folder(&search->ranking, &level->others.list[i]);
    }
    search->is_done = !is_dominant || search->depth == DEPTH_MAX;
    *level = (struct folder_level){.parent = largest};
}

void largest_folders_advance(struct largest_folders *search, const struct key_source *source, const void *state) {
    if (search->is_done) {
        return;
    }
    struct folder_level *level = &search->level;
    const struct key_usage_query query = {.prefix = get_name(&level->parent),
                                          .after = {level->after_size > 0 ? level->after : nullptr, level->after_size},
                                          .on_folder = on_folder,
                                          .context = search};
    const struct key_usage_page page = key_usage_count_page(source, state, &query);
    key_usage_add(&level->direct, page.direct);
    search->counted_keys += page.direct.keys;
    if (page.last_key.data == nullptr) {
        finish_level(search);
    } else {
        memcpy(level->after, page.last_key.data, page.last_key.size);
        level->after_size = page.last_key.size;
    }
}

/* -- The result -- */

void largest_folders_append(const struct largest_folders *search, char *text, size_t capacity) {
    for (size_t i = 0; i < search->ranking.count; i++) {
        const struct folder_usage *folder = &search->ranking.list[i];
        if (i > 0 && folder->usage.bytes * 100 < search->total_bytes) { /* A folder below 1 % explains nothing. */
            return;
        }
        char name[KEY_TEXT_QUOTED_SIZE] = "keys in no folder";
        if (folder->name_size > 0) {
            key_text_quote(get_name(folder), name);
        }
        const bool is_small = folder->usage.bytes < (UINT64_C(1) << 20);
        const size_t size = strlen(text);
        if (!text_append(text, capacity, "%s %s (%.1f %s)", i == 0 ? "; the largest folders:" : ",", name,
                         (double)folder->usage.bytes / (is_small ? 1024 : 1024 * 1024), is_small ? "KiB" : "MiB")) {
            text[size] = '\0';
            return;
        }
    }
}
