/* Transactions of `hashmap`: conditions, followed by commands that take effect atomically. One log entry holds them all, so
 * no client sees an intermediate state. No result of a command, such as a failed cas, aborts the transaction. A
 * command that the state rejects does. */
#include "server/machine/hashmap/hashmap.h"

struct txn {
    struct hashmap *map;
    struct json_writer results;
    struct machine_output output; /* Appends to `results`. */
    uint64_t read_before;
    const char *obstacle; /* The reason why a command was rejected; NULL if none was. */
};

static bool exceeds_limit(const struct txn *txn) {
    return txn->results.size + (txn->map->read_bytes - txn->read_before) > HASHMAP_TXN_BYTES_MAX;
}

static bool conditions_hold(const struct txn *txn, struct json_span conditions) {
    struct json_cursor cursor = json_open_optional(conditions);
    for (struct json_span element; !exceeds_limit(txn) && json_next_element(&cursor, &element);) {
        struct hashmap_condition condition;
        struct operation_text key;
        hashmap_read_condition(element, &condition, &key);
        if (!hashmap_holds(txn->map, &condition, cow_tree_get(&txn->map->now.tree, key.bytes, key.size))) {
            return false;
        }
    }
    return true;
}

/* Evaluates the conditions and runs the chosen branch. Stops early if the transaction exceeds its limit. */
static void run_branch(struct txn *txn, const struct hashmap_command *command) {
    bool succeeded = conditions_hold(txn, command->conditions);
    struct json_span commands = succeeded ? command->then : command->otherwise;
    operation_say(txn->output, succeeded ? "{\"succeeded\":true,\"results\":[" : "{\"succeeded\":false,\"results\":[");
    struct json_cursor cursor = json_open_optional(commands);
    const char *comma = "";
    for (struct json_span element; !exceeds_limit(txn) && json_next_element(&cursor, &element); comma = ",") {
        struct hashmap_command inner;
        hashmap_read(element.data, element.size, &inner, txn->output); /* Already validated, so it writes no error. */
        txn->obstacle = hashmap_find_obstacle(txn->map, &inner);
        if (txn->obstacle != NULL) {
            return;
        }
        operation_say(txn->output, comma);
        hashmap_run(txn->map, &inner, txn->output);
    }
    operation_say(txn->output, "]}");
}

enum machine_verdict hashmap_run_txn(struct hashmap *map, const struct hashmap_command *command,
                                     struct machine_output result) {
    _Static_assert(HASHMAP_TXN_BYTES_MAX == 16000000, "the sentence below names the limit");
    struct hashmap_undo undo = {0};
    struct txn txn = {.map = map, .read_before = map->read_bytes};
    struct operation_reply reply = {.writer = &txn.results};
    txn.output = operation_output(&reply);
    map->undo = &undo;
    run_branch(&txn, command);
    map->undo = NULL;
    bool done = txn.obstacle == NULL && !exceeds_limit(&txn);
    if (done) {
        hashmap_undo_commit(map, &undo);
        operation_move(result, &txn.results);
    } else {
        hashmap_undo_run(map, &undo);
        operation_set_cause(result, (struct cause){.limit = txn.obstacle != NULL ? LIMIT_NONE : LIMIT_RESULT_BYTES});
        operation_say(result, txn.obstacle != NULL ? txn.obstacle
                                                   : "the txn would read or answer more than 16000000 bytes of values");
        operation_say(result, ": nothing was changed");
    }
    json_writer_discard(&txn.results);
    return done ? MACHINE_DONE : MACHINE_REFUSED;
}
