#include "server/machine/spelling.h"

#include "server/base/min_max.h"

#include <string.h>

enum {
    ANYWHERE = 2 * SPELLING_IN_CONDITION - 1,
    NO_WRITE = ANYWHERE & ~(SPELLING_IN_WRITE | SPELLING_IN_COMPARISON),
    ANY_TYPE = (1 << (JSON_OBJECT + 1)) - 1,
    NUMBER = 1 << JSON_NUMBER,
    CONTAINER = 1 << JSON_ARRAY | 1 << JSON_OBJECT,
};

/* All lists have words in lower case and without separators. A space follows each word. */
static const struct vocabulary {
    enum spelling_meaning meaning;
    unsigned places;
    unsigned types;
    size_t typo_size; /* Words of at least this size match with any one typo. Shorter ones resemble ordinary words. */
    const char *words;
} vocabularies[] = {
    /* raftd */
    {SPELLING_CONDITION, ANYWHERE, ANY_TYPE, 5, "if ifs iff then else els expected expect excepted equals eq absent "},
    {SPELLING_TTL, ANYWHERE, ANY_TYPE, 5, "ttlms ttl tll "},
    {SPELLING_RANGE, ANYWHERE, ANY_TYPE, 5, "prefix prefixes keys "},
    {SPELLING_RANGE, SPELLING_IN_LIST, ANY_TYPE, 5, "after afterkey limit folders contains longest "},
    {SPELLING_OTHER, ANYWHERE, ANY_TYPE, 5, "key "},
    {SPELLING_OTHER, NO_WRITE & ~SPELLING_IN_GET, ANY_TYPE, 5, "value "},
    /* etcd */
    {SPELLING_CONDITION, ANYWHERE, ANY_TYPE, 6, "compare cmp prevvalue previndex prevexist ignorevalue "},
    {SPELLING_CONDITION, SPELLING_IN_COMPARISON, CONTAINER, 6, "success failure "},
    {SPELLING_CONDITION, SPELLING_IN_GET | SPELLING_IN_LIST, NUMBER, 6, "revision rev "},
    {SPELLING_CONDITION, SPELLING_IN_CONDITION, ANY_TYPE, 6,
     "op target result not ne gt lt greater less create mod version revision rev modrevision createrevision index modifyindex modifiedindex session "},
    {SPELLING_TTL, ANYWHERE, ANY_TYPE, 6, "lease leaseid ignorelease "},
    {SPELLING_RANGE, NO_WRITE, ANY_TYPE, 6, "range rangeend fromkey withprefix recursive startkey endkey end "},
    {SPELLING_RANGE, SPELLING_IN_LIST, ANY_TYPE, 6,
     "keysonly countonly sortorder sorttarget sortby minmodrevision maxmodrevision mincreaterevision maxcreaterevision "
     "startafter "},
    /* Consul */
    {SPELLING_CONDITION, ANYWHERE, ANY_TYPE, 6, "cas checkindex checksession checknotexists acquire "},
    {SPELLING_RANGE, NO_WRITE, ANY_TYPE, 6, "recurse "},
    /* Redis */
    {SPELLING_CONDITION, ANYWHERE, ANY_TYPE, 7, "nx xx ifeq ifne ifdeq ifdne setnx exists "},
    {SPELLING_TTL, ANYWHERE, ANY_TYPE, 6, "ex px exat pxat setex psetex keepttl expire expires expiry expiration pexpire "},
    {SPELLING_RANGE, NO_WRITE, ANY_TYPE, 6, "match pattern "},
    {SPELLING_RANGE, SPELLING_IN_LIST, ANY_TYPE, 7, "cursor start stop min max count offset "},
    /* Common synonyms */
    {SPELLING_CONDITION, ANYWHERE, ANY_TYPE, 6, "condition cond precondition onlyif ifmatch ifnonematch "},
    {SPELLING_CONDITION, ANYWHERE, CONTAINER, 7, "when where unless otherwise "},
    {SPELLING_CONDITION, SPELLING_IN_COMPARISON, ANY_TYPE, 7, "oldvalue "},
    {SPELLING_TTL, ANYWHERE, ANY_TYPE, 6, "timetolive lifetime maxage setttl withttl "},
    {SPELLING_RANGE, SPELLING_IN_LIST, ANY_TYPE, 7,
     "from to before reverse order sort filter delimiter separator begin startswith "},
};

/* Ordinary words that are one typo away from a word above. */
static const char notes[] = "alter valve assent expert expired empire acquired acquirer compared express manage holder ";
static const char condition_prefixes[] = "if ifnot onlyif onlyifnot not expect expected ";
/* These words are conditions behind a prefix. Alone, most of them are notes. */
static const char condition_subjects[] =
    "value version revision rev index session modified modrevision modrev createrevision modifyindex modifiedindex ";
static const char ttl_suffixes[] =
    "ms msec millis milliseconds s sec secs second seconds m min mins minutes h hours days us "
    "ns at atms in inms inseconds after afterms time ";

/* Takes the next word from a list. Returns false at its end. */
static bool next_word(const char **list, struct json_span *out_word) {
    const char *end = *list;
    if (*end == '\0') {
        return false;
    }
    while (*end != ' ') {
        end++;
    }
    *out_word = (struct json_span){*list, (size_t)(end - *list)};
    *list = end + 1;
    return true;
}

static bool has_prefix(struct json_span text, struct json_span prefix) {
    return text.size >= prefix.size && memcmp(text.data, prefix.data, prefix.size) == 0;
}

static bool has_suffix(struct json_span text, struct json_span suffix) {
    return text.size >= suffix.size && memcmp(text.data + text.size - suffix.size, suffix.data, suffix.size) == 0;
}

/* Returns true if `name` is `word`. A word of three or more letters also matches its plural, and with two adjacent letters
 * swapped. In a word of at least `typo_size` letters, one letter may instead be wrong, missing or added. */
static bool is_near(struct json_span name, struct json_span word, size_t typo_size) {
    if (name.size > word.size + 1 || word.size > name.size + 1) {
        return false;
    }
    size_t shorter = MIN(name.size, word.size);
    size_t longer = name.size + word.size - shorter;
    size_t head = 0;
    size_t tail = 0;
    while (head < shorter && name.data[head] == word.data[head]) {
        head++;
    }
    while (head + tail < shorter && name.data[name.size - 1 - tail] == word.data[word.size - 1 - tail]) {
        tail++;
    }
    size_t different = longer - head - tail;
    if (different == 1) {
        return word.size >= typo_size || (word.size > 2 && head == word.size && name.data[head] == 's');
    }
    return different == 0 || (different == 2 && name.size == word.size && word.size > 2 &&
                              name.data[head] == word.data[head + 1] && name.data[head + 1] == word.data[head]);
}

static bool has_near_word(const char *list, struct json_span name, size_t typo_size) {
    for (struct json_span word; next_word(&list, &word);) {
        if (is_near(name, word, typo_size)) {
            return true;
        }
    }
    return false;
}

static enum spelling_meaning find_meaning(struct json_span name, enum json_type type, enum spelling_place place) {
    for (size_t i = 0; i < sizeof vocabularies / sizeof vocabularies[0]; i++) {
        const struct vocabulary *vocabulary = &vocabularies[i];
        if ((vocabulary->places & place) != 0 && (vocabulary->types & 1u << type) != 0 &&
            has_near_word(vocabulary->words, name, vocabulary->typo_size)) {
            return vocabulary->meaning;
        }
    }
    return SPELLING_NOTE;
}

/* Recognizes compounds such as "if_absent" and "expected_version". */
static bool is_compound_condition(struct json_span name, enum json_type type, enum spelling_place place) {
    const char *list = condition_prefixes;
    for (struct json_span prefix; next_word(&list, &prefix);) {
        if (has_prefix(name, prefix)) {
            struct json_span rest = {name.data + prefix.size, name.size - prefix.size};
            if (has_near_word(condition_subjects, rest, 5) || find_meaning(rest, type, place) == SPELLING_CONDITION) {
                return true;
            }
        }
    }
    return false;
}

/* Recognizes compounds such as "ttl_seconds" and "expires_in". */
static bool is_compound_ttl(struct json_span name, enum json_type type, enum spelling_place place) {
    const char *list = ttl_suffixes;
    for (struct json_span suffix; next_word(&list, &suffix);) {
        if (has_suffix(name, suffix) &&
            find_meaning((struct json_span){name.data, name.size - suffix.size}, type, place) == SPELLING_TTL) {
            return true;
        }
    }
    return false;
}

/* Returns true for the values that a serializer writes for an unset field of a struct. */
static bool is_zero(struct json_span value) {
    const char *list = "0 0.0 false \"\" [] {} ";
    for (struct json_span zero; next_word(&list, &zero);) {
        if (value.size == zero.size && has_prefix(value, zero)) {
            return true;
        }
    }
    return false;
}

enum spelling_meaning spelling_classify(struct json_span name, struct json_span value, enum spelling_place place) {
    enum json_type type = json_type(value);
    char letters[SPELLING_NAME_MAX];
    struct json_span plain = {letters, 0};
    if (name.size > sizeof letters) {
        return SPELLING_NOTE;
    }
    for (size_t i = 0; i < name.size; i++) {
        char letter = name.data[i];
        if (letter >= 'A' && letter <= 'Z') {
            letters[plain.size++] = (char)(letter - 'A' + 'a');
        } else if (memchr("_-. ", letter, 4) == NULL) {
            letters[plain.size++] = letter;
        }
    }
    if (has_near_word(notes, plain, SIZE_MAX)) {
        return SPELLING_NOTE;
    }
    enum spelling_meaning meaning = find_meaning(plain, type, place);
    if (meaning == SPELLING_NOTE) {
        meaning = is_compound_ttl(plain, type, place)         ? SPELLING_TTL
                  : is_compound_condition(plain, type, place) ? SPELLING_CONDITION
                                                              : SPELLING_NOTE;
    }
    /* A condition may compare with zero: Consul's "cas":0 requires that the key is absent. */
    return meaning != SPELLING_CONDITION && is_zero(value) ? SPELLING_NOTE : meaning;
}
