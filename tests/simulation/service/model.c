/* The service as a sequential program. It takes the changes from the records of the handlers, not from the entries, and
 * shares no code with server/machine/service. */
#include "parts.h"

#include "server/base/min_max.h"
#include "tests/simulation/copies.h"

/* Returns the member of the entry's object, or an empty span. */
static struct json_span find_member(const struct raft_entry *entry, const char *name) {
    struct json_span value;
    return json_member((struct json_span){entry->data, entry->size}, name, &value) ? value : json_span_of("");
}

static void check_view(const struct service *service, const struct handler_run *run) {
    uint64_t count = 0;
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        const uint64_t value = service->keys[key].value;
        ck_assert_msg(run->seen.values[key] == UNSEEN || run->seen.values[key] == value,
                      "the %s at index %" PRIu64 " saw %" PRIu64 " in %s, which had %" PRIu64,
                      run->is_query ? "query" : "command", run->index, run->seen.values[key], service_keys[key].name,
                      value);
        count += value != 0 ? 1 : 0;
    }
    ck_assert_msg(run->seen.count == UNSEEN || run->seen.count == count,
                  "a handler at index %" PRIu64 " saw %" PRIu64 " keys, not %" PRIu64, run->index, run->seen.count, count);
}

/* A wrong base would only cost a retry, but no leader has a reason to write one. */
static void check_base(const struct service *service, const struct raft_entry *entry) {
    uint64_t base;
    ck_assert(json_member_uint64((struct json_span){entry->data, entry->size}, "base", UINT64_MAX, &base));
    ck_assert_uint_eq(base, service->changed_index);
}

/* -- Expiry -- */

void service_model_expire(struct service *service, const struct raft_entry *entry, uint64_t now_ms) {
    struct json_span name;
    service->expired_ms = service->expired_term == entry->id.term ? service->expired_ms : 0;
    service->expired_term = entry->id.term;
    for (struct json_cursor cursor = json_open(find_member(entry, "delete")); json_next_element(&cursor, &name);) {
        const size_t key = handlers_find_key(name);
        ck_assert_uint_lt(key, SERVICE_KEYS);
        const uint64_t expires_ms = service->keys[key].expires_ms;
        ck_assert_msg(expires_ms != 0 && expires_ms <= now_ms, "%s expires early, at index %" PRIu64,
                      service_keys[key].name, entry->id.index);
        renewals_check_expiry(service->renewals, entry->id.index, expires_ms);
        service->expired_ms = MAX(service->expired_ms, expires_ms);
        service->keys[key] = (struct model_key){0};
        service->touched[key] = entry->id.index;
    }
    check_base(service, entry);
    service->changed_index = entry->id.index;
}

/* A renewal has the term and the cluster time at which it reached the leader. */
static void check_renewal(const struct service *service, const struct raft_entry *entry) {
    const struct json_span command = find_member(entry, "command");
    uint64_t term;
    uint64_t arrived_ms;
    if (json_member_uint64(command, "term", UINT64_MAX, &term) && term == service->expired_term && term == entry->id.term &&
        json_member_uint64(command, "arrived_ms", UINT64_MAX, &arrived_ms)) {
        ck_assert_msg(arrived_ms >= service->expired_ms,
                      "the renewal at index %" PRIu64 " arrived at %" PRIu64 " ms, but follows an expiry of %" PRIu64 " ms",
                      entry->id.index, arrived_ms, service->expired_ms);
    }
}

/* -- Timers -- */

/* Checks that the timer has overtaken none that must run first. A new leader does not know which timers went behind. */
static void check_timer_order(const struct service *service, const struct timer_run *timer, raft_term term) {
    const struct model_key *own = &service->keys[timer->key];
    for (size_t key = FIRST_TIMER_KEY; key < SERVICE_KEYS; key++) {
        const struct model_key *other = &service->keys[key];
        if (other->at_ms == 0 || other->behind_term != 0 || (timer->passed_keys >> key & 1) != 0) {
            continue;
        }
        ck_assert_msg(other->at_ms >= timer->at_ms, "the timer %s of %" PRIu64 " ms runs before %s, which was due earlier",
                      service_keys[timer->key].name, timer->at_ms, service_keys[key].name);
        ck_assert_msg(own->behind_term != term || other->at_ms > own->behind_ms,
                      "the timer %s runs before %s, which was already due when a timer scheduled it",
                      service_keys[timer->key].name, service_keys[key].name);
    }
}

/* Records whether a key that the run has changed is now a timer that goes behind those already due. */
static void record_place(struct model_key *key, const struct key_effect *effect, const struct timer_run *timer,
                         raft_term term) {
    if (!key_effect_is_empty(effect)) {
        const bool goes_behind = effect->at_ms != 0 && effect->at_ms <= timer->at_ms;
        key->behind_term = goes_behind ? term : 0;
        key->behind_ms = goes_behind ? timer->chosen_ms : 0;
    }
}

/* Checks the entry of a timer, and deletes its key. */
static void end_timer(struct service *service, const struct raft_entry *entry, const struct handler_run *run) {
    const size_t key = handlers_find_key(find_member(entry, "timer"));
    ck_assert_msg(run != NULL && (find_member(entry, "refused").size == 0 || find_member(entry, "refusal").size > 0),
                  "a timer that has failed has the entry %" PRIu64, entry->id.index);
    const struct timer_run *timer = &run->timer;
    ck_assert(timer->at_ms != 0 && timer->key == key);
    char command[VALUE_SIZE];
    handlers_format_value(key, service->keys[key].value, command);
    ck_assert_msg(service->keys[key].at_ms == timer->at_ms && json_span_is(find_member(entry, "command"), command),
                  "the entry %" PRIu64 " runs a timer %s that has ended or changed", entry->id.index,
                  service_keys[key].name);
    ck_assert_msg(timer->utc_ms >= timer->at_ms, "the timer at index %" PRIu64 " runs %" PRIu64 " ms early",
                  entry->id.index, timer->at_ms - timer->utc_ms);
    check_timer_order(service, timer, entry->id.term);
    const bool is_same_clock = service->timer_term == entry->id.term && service->timer_jumps == timer->jumps;
    service->timer_ms = MAX(is_same_clock ? service->timer_ms : 0, timer->at_ms);
    service->timer_term = entry->id.term;
    service->timer_jumps = timer->jumps;
    service->keys[key] = (struct model_key){0};
    service->touched[key] = entry->id.index;
}

/* Checks that no timer has overtaken a renewal, which has the time of day at which it reached the leader. */
static void check_queued_first(const struct service *service, const struct raft_entry *entry) {
    const struct json_span command = find_member(entry, "command");
    uint64_t term;
    uint64_t jumps;
    uint64_t utc_ms;
    if (json_member_uint64(command, "term", UINT64_MAX, &term) && term == entry->id.term && term == service->timer_term &&
        json_member_uint64(command, "jumps", UINT64_MAX, &jumps) && jumps == service->timer_jumps &&
        json_member_uint64(command, "utc_ms", UINT64_MAX, &utc_ms)) {
        ck_assert_msg(utc_ms >= service->timer_ms,
                      "the command at index %" PRIu64 " follows a timer that fell due %" PRIu64 " ms after its arrival",
                      entry->id.index, service->timer_ms - utc_ms);
    }
}

/* -- Commands -- */

bool service_model_check_origin(const struct service *service, const struct raft_entry *entry, bool is_retry) {
    const bool has_outcome = find_member(entry, "result").size + find_member(entry, "refused").size > 0;
    /* An unapplied entry may displace a key that the leader has still found in the table. */
    const bool may_be_forgotten = service->simulation->plan.has_budgets && entry->session == 0 && entry->key_size > 0;
    ck_assert_msg(!is_retry || !has_outcome, "the retry at index %" PRIu64 " has reached a handler", entry->id.index);
    ck_assert_msg(is_retry || has_outcome || may_be_forgotten, "the command at index %" PRIu64 " has reached no handler",
                  entry->id.index);
    return has_outcome;
}

/* Returns the run that the entry's outcome names, or NULL if the node has made the outcome. */
static const struct handler_run *find_run(const struct service *service, const struct raft_entry *entry) {
    static const char prefix[] = "\"run ";
    const struct json_span refused = find_member(entry, "refused");
    uint64_t number;
    if (refused.size == 0) {
        ck_assert(json_member_uint64(find_member(entry, "result"), "run", UINT64_MAX, &number));
    } else if (strncmp(refused.data, prefix, strlen(prefix)) == 0) {
        number = strtoull(refused.data + strlen(prefix), NULL, 10);
    } else {
        return NULL;
    }
    ck_assert_uint_lt(number, service->run_count);
    return &service->runs[number];
}

static void change_key(struct model_key *key, const struct key_effect *effect, raft_index index, uint64_t now_ms) {
    if (effect->deletes) {
        *key = (struct model_key){0};
    }
    if (effect->value != 0) {
        key->value = effect->value;
        key->modified = index;
    }
    if (effect->ttl != TTL_KEEP && key->value != 0) {
        key->expires_ms = effect->ttl == TTL_SET ? MAX(now_ms + effect->ttl_ms, 1) : 0;
        key->at_ms = 0;
        key->modified = index;
    }
    if (effect->at_ms != 0 && key->value != 0) {
        key->expires_ms = 0;
        key->at_ms = effect->at_ms;
        key->modified = index;
    }
}

void service_model_apply(struct service *service, const struct raft_entry *entry, uint64_t now_ms,
                         struct json_writer *out_result) {
    const struct handler_run *run = find_run(service, entry);
    const struct json_span command = find_member(entry, "command");
    const bool is_timer = find_member(entry, "timer").size > 0;
    check_renewal(service, entry);
    check_queued_first(service, entry);
    if (is_timer) {
        end_timer(service, entry, run);
    }
    if (run == NULL) {
        ck_assert_msg(service->failures > 0, "the command at index %" PRIu64 " fails without a cause", entry->id.index);
        check_base(service, entry);
        json_write_object_begin(out_result);
        json_write_member_value(out_result, "refused", find_member(entry, "refused"));
        json_write_object_end(out_result);
        return;
    }
    ck_assert_msg(is_timer || run->timer.at_ms == 0, "the entry %" PRIu64 " keeps the key of its timer", entry->id.index);
    ck_assert_uint_eq(run->index, entry->id.index);
    ck_assert_uint_eq(run->request_hash, truth_hash(0, command.data, command.size));
    check_view(service, run);
    check_base(service, entry);
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        change_key(&service->keys[key], &run->effects[key], entry->id.index, now_ms);
        record_place(&service->keys[key], &run->effects[key], &run->timer, entry->id.term);
        service->touched[key] = key_effect_is_empty(&run->effects[key]) ? service->touched[key] : entry->id.index;
        service->changed_index = MAX(service->changed_index, service->touched[key]);
    }
    json_write_raw(out_result, run->outcome);
}

/* -- Reads -- */

void service_model_query(const struct service *service, size_t key, struct json_writer *out_result) {
    handlers_write_value(service->keys[RANDOM_KEYS + key].value, out_result);
}

/* Checks that a watched query has run again only after a change to what it had read. */
static void check_rerun(const struct service *service, const struct handler_run *run) {
    bool has_cause = !run->previous.has_report;
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        has_cause |= (run->previous.covered >> key & 1) != 0 && service->touched[key] > run->previous.index;
    }
    ck_assert_msg(has_cause,
                  "a watched query of index %" PRIu64 " runs again at %" PRIu64 ", though its reads are unchanged",
                  run->previous.index, run->index);
}

static void check_sighting(const struct service *service, const struct sighting *sighting) {
    struct view view = {0};
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        view.values[key] = service->keys[key].value;
        view.count += view.values[key] != 0 ? 1 : 0;
    }
    struct json_writer result = {0};
    watched_write_result(service, sighting->key, &view, &result);
    ck_assert_msg(json_span_is((struct json_span){result.data, result.size}, sighting->result),
                  "the watched topic %" PRIu32 " does not have the result %s at index %" PRIu64, sighting->key,
                  sighting->result, sighting->id.index);
    json_writer_discard(&result);
}

void service_model_check_reads(const struct service *service, raft_index index) {
    for (size_t i = 0; i < service->run_count; i++) {
        if (service->runs[i].index == index && service->runs[i].is_query) {
            check_view(service, &service->runs[i]);
            check_rerun(service, &service->runs[i]);
        }
    }
    for (size_t i = 0; i < service->simulation->sighting_count; i++) {
        if (service->simulation->sightings[i].id.index == index) {
            check_sighting(service, &service->simulation->sightings[i]);
        }
    }
    struct key_entry entries[SERVICE_KEYS];
    char values[SERVICE_KEYS][VALUE_SIZE];
    size_t count = 0;
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        ck_assert_msg(service->drained_index == 0 || index != service->drained_index ||
                          service->keys[key].expires_ms + service->keys[key].at_ms == 0,
                      "%s has lost its expiry or timer", service_keys[key].name);
        if (service->keys[key].value != 0) {
            handlers_format_value(key, service->keys[key].value, values[key]);
            entries[count++] = (struct key_entry){.key = json_span_of(service_keys[key].name),
                                                  .value = json_span_of(values[key]),
                                                  .modified = service->keys[key].modified};
        }
    }
    copies_check(service->simulation, index, entries, count);
}
