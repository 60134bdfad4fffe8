/* The command `add` of `hashmap`. A counter is an ordinary key whose value is a whole number. */
#include "server/machine/hashmap/hashmap.h"

#include <inttypes.h>
#include <stdio.h>

struct sum {
    const struct pair *current; /* Borrowed from the map; NULL if the key does not exist. */
    size_t size;                /* 0 after a failure. */
    char text[HASHMAP_COUNTER_SIZE_MAX + 1];
};

bool hashmap_read_counter(struct json_span value, int64_t *out_number) {
    size_t sign = value.size > 0 && value.data[0] == '-' ? 1 : 0;
    uint64_t magnitude;
    if (value.size > HASHMAP_COUNTER_SIZE_MAX ||
        !json_number_uint64((struct json_span){value.data + sign, value.size - sign}, (uint64_t)INT64_MAX + sign,
                            &magnitude)) {
        return false;
    }
    *out_number = sign > 0 && magnitude > 0 ? -(int64_t)(magnitude - 1) - 1 : (int64_t)magnitude;
    return true;
}

/* Adds the command's amount to the key's value, or to 0. Returns the reason why that is impossible, or NULL. */
static const char *compute_sum(const struct hashmap *map, const struct hashmap_command *command, struct sum *out_sum) {
    int64_t number = 0;
    *out_sum = (struct sum){.current = cow_tree_get(&map->now.tree, command->key.bytes, command->key.size)};
    if (out_sum->current != NULL && !hashmap_read_counter(pair_value(out_sum->current), &number)) {
        return json_type(pair_value(out_sum->current)) == JSON_STRING
                   ? "add needs a whole number, but the key holds a string; PUT /v1/kv stores a number only with "
                     "Content-Type: application/json"
                   : "add needs a key that is absent, or holds a whole number of 64 bits written in digits alone";
    }
    if (command->by > 0 ? number > INT64_MAX - command->by : number < INT64_MIN - command->by) {
        return "the sum would leave the range from -9223372036854775808 to 9223372036854775807";
    }
    out_sum->size = (size_t)snprintf(out_sum->text, sizeof out_sum->text, "%" PRId64, number + command->by);
    return NULL;
}

const char *hashmap_check_sum(const struct hashmap *map, const struct hashmap_command *command) {
    struct sum sum;
    return compute_sum(map, command, &sum);
}

size_t hashmap_measure_sum(const struct hashmap *map, const struct hashmap_command *command) {
    struct sum sum;
    (void)compute_sum(map, command, &sum);
    return sum.size;
}

/* A counter keeps its expiry time, so that it can count the events of a fixed period. */
void hashmap_add(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    struct sum sum;
    (void)compute_sum(map, command, &sum);
    const struct json_span value = {sum.text, sum.size};
    uint64_t expires_ms = sum.current != NULL ? hashmap_expires_ms(sum.current) : 0;
    if (expires_ms == 0 && command->ttl_ms > 0) {
        expires_ms = map->now.time_ms + command->ttl_ms;
    }
    pair_release(hashmap_put(map, hashmap_pair_of(command->key.bytes, command->key.size, value, map->index, expires_ms)));
    operation_say(result, "{\"value\":");
    operation_say_value(result, value);
    operation_say(result, "}");
}
