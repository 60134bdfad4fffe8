#include "server/machine/btree/key_walk.h"

#include <string.h>

bool key_walk_find_prefix_end(struct json_span prefix, char *out, size_t *out_size) {
    size_t size = prefix.size;
    while (size > 0 && (unsigned char)prefix.data[size - 1] == 0xFF) {
        size--;
    }
    if (size > 0) {
        memcpy(out, prefix.data, size);
        out[size - 1]++;
    }
    *out_size = size;
    return size > 0;
}

uint64_t key_walk_count(const struct cow_tree *tree, struct json_span prefix) {
    if (prefix.size == 0) {
        return cow_tree_count(tree);
    }
    char end[PAIR_KEY_SIZE_MAX];
    size_t size;
    uint64_t below =
        key_walk_find_prefix_end(prefix, end, &size) ? cow_tree_count_below(tree, end, size) : cow_tree_count(tree);
    return below - cow_tree_count_below(tree, prefix.data, prefix.size);
}

static struct cow_cursor seek_past_prefix(const struct cow_tree *tree, struct json_span prefix) {
    char end[PAIR_KEY_SIZE_MAX];
    size_t size;
    return key_walk_find_prefix_end(prefix, end, &size) ? cow_cursor_seek(tree, end, size, false)
                                                        : (struct cow_cursor){.depth = 0};
}

static bool begins_with(struct json_span key, struct json_span prefix) {
    return key.size >= prefix.size && (prefix.size == 0 || memcmp(key.data, prefix.data, prefix.size) == 0);
}

static struct json_span key_of(const struct pair *pair) {
    return (struct json_span){.data = pair->bytes, .size = pair->key_size};
}

/* Returns the size of the key's folder below the prefix, or 0 if the key has none or the query does not use folders. */
static size_t find_folder(const struct key_query *query, struct json_span key) {
    struct json_span separator = query->separator;
    if (separator.size == 0 || query->contains.size > 0 || key.size <= query->prefix.size) {
        return 0;
    }
    const char *found =
        memmem(key.data + query->prefix.size, key.size - query->prefix.size, separator.data, separator.size);
    return found != NULL ? (size_t)(found - key.data) + separator.size : 0;
}

static char to_lower(char letter) {
    return letter >= 'A' && letter <= 'Z' ? (char)(letter + ('a' - 'A')) : letter;
}

/* Returns true if the key contains the search text after the prefix, which all keys share. */
static bool matches_search(struct key_walk *walk, struct json_span key) {
    const struct key_query *query = &walk->query;
    struct json_span text = query->contains;
    for (size_t at = query->prefix.size; at + text.size <= key.size; at++) {
        size_t same = 0;
        while (same < text.size && to_lower(key.data[at + same]) == to_lower(text.data[same])) {
            same++;
        }
        walk->compared += same + 1;
        if (same == text.size) {
            return true;
        }
    }
    return false;
}

struct key_walk key_walk_open(const struct cow_tree *tree, const struct key_query *query) {
    struct key_walk walk = {.tree = tree, .query = *query};
    struct json_span after = query->after;
    walk.cursor = cow_cursor_seek(tree, query->prefix.size > 0 ? query->prefix.data : "", query->prefix.size, false);
    if (after.data == NULL) {
        return walk;
    }
    struct cow_cursor past = walk.cursor;
    const struct pair *first = cow_cursor_next(&past);
    if (first != NULL && pair_compare(after.data, after.size, first) >= 0) {
        walk.cursor = cow_cursor_seek(tree, after.data, after.size, true);
    }
    if (begins_with(after, query->prefix) && find_folder(query, after) == after.size && after.size > 0) {
        walk.cursor = seek_past_prefix(tree, after);
    }
    return walk;
}

enum key_walk_state key_walk_next(struct key_walk *walk) {
    const struct key_query *query = &walk->query;
    for (;;) {
        /* `pair` stays at the last key examined, so that the caller can resume after it. */
        if (query->contains.size > 0 &&
            (walk->searched == KEY_WALK_SEARCHED_MAX || walk->compared >= KEY_WALK_COMPARED_MAX)) {
            return KEY_WALK_PAUSED;
        }
        const struct pair *pair = cow_cursor_next(&walk->cursor);
        if (pair == NULL || !begins_with(key_of(pair), query->prefix)) {
            return KEY_WALK_ENDED;
        }
        walk->pair = pair;
        walk->searched++;
        walk->folder_size = find_folder(query, key_of(pair));
        if (walk->folder_size > 0) {
            struct json_span folder = {.data = pair->bytes, .size = walk->folder_size};
            walk->count = key_walk_count(walk->tree, folder);
            walk->cursor = seek_past_prefix(walk->tree, folder);
        } else if (query->contains.size > 0 && !matches_search(walk, key_of(pair))) {
            continue;
        }
        return KEY_WALK_FOUND;
    }
}
