#include "api/raftctl/keys/survey.h"

#include "api/raftctl/keys/request.h"
#include "server/json/utf8.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/hashmap/untyped.h"

#include <stdlib.h>

/* Each stream costs a request. Each prefix that is shorter than necessary brings keys that the file lacks. */
constexpr size_t STREAMS_MAX = 32;

static_assert(sizeof(struct survey_key) % sizeof(uint64_t) == 0, "the head of a pair is a multiple of 8 bytes");

static struct survey_key *get_facts(const struct pair *pair) {
    return pair_mutable_head((struct pair *)(uintptr_t)pair);
}

static struct json_span get_key(const struct pair *pair) {
    return (struct json_span){pair->bytes, pair->key_size};
}

/* Returns true if both entries have a TTL, and the same value. */
static bool is_same(struct survey *survey, const struct pair *pair, const struct entry *entry) {
    if (!get_facts(pair)->has_ttl || entry->ttl_ms == 0) {
        return false;
    }
    const struct json_span value = entry_value_bytes(entry, &survey->value);
    return value.size == pair->value_size && memcmp(value.data, pair_value(pair).data, value.size) == 0;
}

const char *survey_add(struct survey *survey, const struct entry *entry) {
    struct survey_key facts = {.line = entry->line,
                               .bytes = (uint32_t)batch_measure_entry(survey->target, entry, &survey->value),
                               .is_untyped = entry_is_untyped(entry) && !survey->target->is_etcd,
                               .has_ttl = entry->ttl_ms > 0};
    struct json_span parsed;
    facts.text_type = facts.is_untyped ? untyped_parse(entry->value, &parsed) : JSON_STRING;
    const struct json_span value = facts.has_ttl ? entry_value_bytes(entry, &survey->value) : json_span_of("");
    struct pair *pair = pair_create_headed(entry->key.data, entry->key.size, value, &facts, sizeof facts);
    struct pair *earlier = cow_tree_put(&survey->keys, pair);
    if (earlier == nullptr) {
        return nullptr;
    }
    /* Both entries are written, so both must fit the type of the key. */
    if (get_facts(earlier)->is_untyped && get_facts(earlier)->text_type != facts.text_type) {
        get_facts(pair)->text_type = JSON_STRING;
    }
    const bool is_blocked = get_facts(earlier)->has_ttl && !is_same(survey, earlier, entry);
    pair_release(earlier);
    return is_blocked ? "an earlier entry gives it a TTL, and import overwrites no such key; delete one of them" : nullptr;
}

void survey_visit(struct survey *survey, void (*visit)(void *context, struct json_span key, struct survey_key *facts),
                  void *context) {
    struct cow_cursor cursor = cow_cursor_seek(&survey->keys, "", 0, false);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != nullptr;) {
        visit(context, get_key(pair), get_facts(pair));
    }
}

void survey_clear(struct survey *survey) {
    cow_tree_clear(&survey->keys);
    free(survey->value.data);
}

/* -- Reading the cluster's keys -- */

/* The keys of the file from `first` to `last`, which one stream reads. */
struct key_run {
    struct survey *survey;
    const struct pair *first;
    const struct pair *last;
};

static void reset_run(const struct key_run *run) {
    struct cow_cursor cursor = cow_cursor_seek(&run->survey->keys, run->first->bytes, run->first->key_size, false);
    for (const struct pair *pair = nullptr; pair != run->last;) {
        pair = cow_cursor_next(&cursor);
        get_facts(pair)->current = (struct survey_current){};
    }
}

static bool on_run_event(void *context, enum event_kind kind, const struct entry *entry) {
    const struct key_run *run = context;
    struct survey *survey = run->survey;
    if (kind == EVENT_RESET) {
        reset_run(run);
    }
    const struct pair *pair = entry != nullptr ? cow_tree_get(&survey->keys, entry->key.data, entry->key.size) : nullptr;
    if (pair != nullptr && kind == EVENT_PUT) {
        get_facts(pair)->current =
            (struct survey_current){.bytes = (uint32_t)batch_measure_entry(survey->target, entry, &survey->value),
                                    .type = entry->is_json ? untyped_classify(entry->value) : JSON_STRING,
                                    .has_ttl = entry->ttl_ms > 0,
                                    .is_same = is_same(survey, pair, entry)};
    } else if (pair != nullptr) {
        get_facts(pair)->current = (struct survey_current){};
    }
    return kind != EVENT_SYNCED;
}

static struct json_span find_common_prefix(const struct pair *left, const struct pair *right) {
    size_t size = 0;
    while (size < left->key_size && size < right->key_size && left->bytes[size] == right->bytes[size]) {
        size++;
    }
    return (struct json_span){left->bytes, size};
}

static const struct raftclient_answer *follow_keys(const struct ctl *ctl, const char *key, bool is_prefix,
                                                   events_callback callback, void *context) {
    struct request_path path;
    request_path_begin(&path, key, is_prefix); /* The batcher has checked the key. */
    request_path_add(&path, "watch&meta");
    return events_follow(ctl, path.text, callback, context);
}

/* Writes the prefix that covers the run. Returns true if the run is only that key. */
static bool format_run(const struct key_run *run, char out_text[PAIR_KEY_SIZE_MAX + 1]) {
    /* A URL has no NUL, and for `hashmap` only whole characters. */
    struct json_span prefix = find_common_prefix(run->first, run->last);
    prefix.size = strnlen(prefix.data, prefix.size);
    while (!run->survey->target->is_etcd && !json_is_utf8(prefix)) {
        prefix.size--;
    }
    snprintf(out_text, PAIR_KEY_SIZE_MAX + 1, "%.*s", (int)prefix.size, prefix.data);
    return prefix.size > 0 && prefix.size == run->last->key_size;
}

static int fetch_run(struct key_run *run, const struct ctl *ctl) {
    char text[PAIR_KEY_SIZE_MAX + 1];
    const bool is_one_key = format_run(run, text);
    return ctl_judge(follow_keys(ctl, text, !is_one_key, on_run_event, run));
}

/* Returns the number of bytes that neighbours must share to be in one run, so that there are at most STREAMS_MAX. */
static size_t choose_shared_size(const struct survey *survey) {
    size_t neighbours[PAIR_KEY_SIZE_MAX + 1] = {}; /* By the size of their common prefix. */
    struct cow_cursor cursor = cow_cursor_seek(&survey->keys, "", 0, false);
    const struct pair *previous = cow_cursor_next(&cursor);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != nullptr; previous = pair) {
        neighbours[find_common_prefix(previous, pair).size]++;
    }
    size_t size = 0;
    for (size_t runs = 1; size < PAIR_KEY_SIZE_MAX && runs + neighbours[size] <= STREAMS_MAX; size++) {
        runs += neighbours[size];
    }
    return size;
}

static bool may_read(const struct target *target, struct json_span prefix) {
    const struct machine_keys keys = {.extent = MACHINE_PREFIX, .key = prefix.data, .key_size = prefix.size};
    return target->writable == nullptr || prefixes_cover(target->writable, &keys);
}

int survey_fetch(struct survey *survey, const struct ctl *ctl) {
    const size_t shared_size = choose_shared_size(survey);
    struct cow_cursor cursor = cow_cursor_seek(&survey->keys, "", 0, false);
    int code = CTL_DONE;
    for (const struct pair *next = cow_cursor_next(&cursor); code == CTL_DONE && next != nullptr;) {
        struct key_run run = {.survey = survey, .first = next, .last = next};
        for (; (next = cow_cursor_next(&cursor)) != nullptr; run.last = next) {
            const struct json_span shared = find_common_prefix(run.last, next);
            if (shared.size < shared_size || !may_read(survey->target, shared)) {
                break;
            }
        }
        code = fetch_run(&run, ctl);
    }
    return code;
}

bool survey_find_range(struct survey *survey, char out_text[PAIR_KEY_SIZE_MAX + 1], bool *out_is_prefix) {
    struct cow_cursor cursor = cow_cursor_seek(&survey->keys, "", 0, false);
    struct key_run run = {.survey = survey, .first = cow_cursor_next(&cursor)};
    if (run.first == nullptr) {
        return false;
    }
    for (const struct pair *pair = run.first; pair != nullptr; pair = cow_cursor_next(&cursor)) {
        run.last = pair;
    }
    *out_is_prefix = !format_run(&run, out_text);
    return out_text[0] != '\0' && may_read(survey->target, json_span_of(out_text));
}

static bool on_key_event(void *context, enum event_kind kind, const struct entry *entry) {
    struct entry *found = context;
    if (kind != EVENT_SYNCED) {
        *found = kind == EVENT_PUT ? *entry : (struct entry){};
    }
    return kind != EVENT_SYNCED;
}

const struct raftclient_answer *survey_fetch_version(const struct ctl *ctl, const char *key, uint64_t *out_modified,
                                                     bool *out_has_ttl) {
    struct entry found = {};
    const struct raftclient_answer *response = follow_keys(ctl, key, false, on_key_event, &found);
    *out_modified = found.modified;
    *out_has_ttl = found.ttl_ms > 0;
    return response;
}
