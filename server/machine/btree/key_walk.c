#include "server/machine/btree/key_walk.h"

#include <limits.h>
#include <locale.h>
#include <pthread.h>
#include <string.h>
#include <wchar.h>
#include <wctype.h>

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

/* A letter of two bytes may fold to three. */
enum { FOLDED_SIZE_MAX = 2 * PAIR_KEY_SIZE_MAX + MB_LEN_MAX, LETTER_COST = 64 };

static locale_t utf8_locale;

static void on_first_fold(void) {
    utf8_locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
}

/* Folds the case of the UTF-8 character that begins `text`, and appends it to `out`. Copies an invalid byte. Returns the
 * number of bytes consumed. */
static size_t fold_letter(struct json_span text, char *out, size_t *out_size) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, on_first_fold);
    const locale_t previous = uselocale(utf8_locale);
    wchar_t letter;
    size_t consumed = mbrtowc(&letter, text.data, text.size, &(mbstate_t){0});
    if (consumed <= text.size) {
        /* Some capitals have two small forms, such as the Greek sigma. */
        *out_size += wcrtomb(out + *out_size, (wchar_t)towlower(towupper((wint_t)letter)), &(mbstate_t){0});
    } else {
        consumed = 1;
        out[(*out_size)++] = text.data[0];
    }
    uselocale(previous);
    return consumed;
}

/* Returns the text in lower case, stored in `out`. The text must not be longer than a key. */
static struct json_span fold_case(struct key_walk *walk, struct json_span text, char out[FOLDED_SIZE_MAX]) {
    size_t size = 0;
    for (size_t at = 0; at < text.size;) {
        const unsigned char byte = (unsigned char)text.data[at];
        if (byte < 0x80) {
            out[size++] = (char)(byte >= 'A' && byte <= 'Z' ? byte + ('a' - 'A') : byte);
            at++;
        } else {
            at += fold_letter((struct json_span){text.data + at, text.size - at}, out, &size);
            walk->compared += LETTER_COST;
        }
    }
    walk->compared += text.size;
    return (struct json_span){out, size};
}

/* Returns true if the key contains the folded text after the prefix, which all keys share. */
static bool matches_search(struct key_walk *walk, struct json_span key, struct json_span text) {
    char buffer[FOLDED_SIZE_MAX];
    const size_t skipped = walk->query.prefix.size;
    const struct json_span name = fold_case(walk, (struct json_span){key.data + skipped, key.size - skipped}, buffer);
    return memmem(name.data, name.size, text.data, text.size) != nullptr;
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
    if (query->contains.size > PAIR_KEY_SIZE_MAX) {
        return KEY_WALK_ENDED;
    }
    char buffer[FOLDED_SIZE_MAX];
    const struct json_span text = query->contains.size > 0 ? fold_case(walk, query->contains, buffer) : query->contains;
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
        } else if (query->contains.size > 0 && !matches_search(walk, key_of(pair), text)) {
            continue;
        }
        return KEY_WALK_FOUND;
    }
}
