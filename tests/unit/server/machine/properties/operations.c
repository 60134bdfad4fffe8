/* Generates the requests of `register` and `hashmap`: objects with an "op". */
#include "server/machine/hashmap/hashmap.h"
#include "tests/unit/server/machine/properties/generator.h"

#include <stdio.h>

enum { WIDE_TXN_COMMANDS = 120 };

static const char *const member_names[] = {
    "op", "key",   "value", "untyped", "unless_ttl", "expected", "prefix", "after",    "limit",    "ttl_ms",
    "if", "then",  "else",  "equals",  "absent",     "modified", "meta",   "folders",  "contains", "longest",
    "by", "quiet", "all",   "before",  "before_ms",  "dry_run",  "except", "keep_ttl", "count"};
_Static_assert(COUNT_OF(member_names) == OPERATION_MEMBERS, "every member has a name, in the order of the enum");

/* The schema of an object. The members are sets of FORM_MEMBER. */
struct schema {
    const char *op; /* NULL in a condition. */
    uint32_t members;
    uint32_t required;
};

#define CONDITIONS (FORM_MEMBER(EQUALS) | FORM_MEMBER(ABSENT) | FORM_MEMBER(MODIFIED))

static void write_object(struct generator *generator, struct schema schema, unsigned depth, struct json_writer *writer);

static struct schema choose_hashmap_command(struct generator *generator, bool may_be_txn) {
    size_t count = 0;
    while (hashmap_kinds[count].form.name != NULL) {
        count++;
    }
    const struct hashmap_kind *kind;
    do {
        kind = &hashmap_kinds[random_below(generator, count)];
    } while ((!may_be_txn && kind->run == nullptr) || (kind->by_prefix && random_chance(generator, 80))); /* Keys remain. */
    const uint32_t unused = random_chance(generator, 70) ? FORM_MEMBER(BEFORE_MS) : FORM_MEMBER(BEFORE);
    return (struct schema){kind->form.name, kind->form.members & ~unused,
                           kind->required | FORM_MEMBER(BEFORE) | FORM_MEMBER(BEFORE_MS) | FORM_MEMBER(KEY) |
                               FORM_MEMBER(PREFIX) | FORM_MEMBER(THEN)};
}

static void write_key(struct generator *generator, struct json_writer *writer) {
    if (random_is_odd(generator)) {
        write_long_string(writer, 'k', PAIR_KEY_SIZE_MAX - 1 + random_below(generator, 3));
        return;
    }
    char text[32];
    unsigned number = random_below(generator, generator->keys);
    snprintf(text, sizeof text, number < 2 ? "%c" : "%c/%u", 'a' + number % 3, number);
    json_write_text(writer, text);
}

static void write_stored_value(struct generator *generator, struct json_writer *writer) {
    if (generator->large && random_chance(generator, 70)) {
        write_long_string(writer, 'v', LARGE_VALUE_BYTES);
    } else if (random_chance(generator, 30)) {
        write_any_value(generator, writer);
    } else if (random_chance(generator, 20)) {
        json_write_text(writer, "2");
    } else {
        json_write_uint64(writer, random_below(generator, 3));
    }
}

/* Repeats a command that stores no value. If it reads a large one, the txn exceeds its limit and is rolled back. */
static void write_repeated_command(struct generator *generator, struct json_writer *writer) {
    struct schema schema;
    do {
        schema = choose_hashmap_command(generator, false);
    } while ((schema.required & FORM_MEMBER(VALUE)) != 0);
    struct json_writer command = {0};
    write_object(generator, schema, 1, &command);
    for (unsigned i = 0; i < WIDE_TXN_COMMANDS; i++) {
        json_write_value(writer, (struct json_span){command.data, command.size});
    }
    json_writer_discard(&command);
}

static void write_branch(struct generator *generator, unsigned depth, struct json_writer *writer) {
    json_write_array_begin(writer);
    for (unsigned i = random_below(generator, generator->keys > 100 ? 30 : 4); i > 0; i--) {
        struct schema schema = choose_hashmap_command(generator, depth < 2 && random_is_odd(generator));
        write_object(generator, schema, depth + 1, writer);
    }
    if (generator->large && generator->oddity == 0) {
        write_repeated_command(generator, writer);
    }
    json_write_array_end(writer);
}

static void write_conditions(struct generator *generator, bool is_txn, unsigned depth, struct json_writer *writer) {
    if (!is_txn) {
        write_object(generator, (struct schema){.members = CONDITIONS}, depth + 1, writer);
        return;
    }
    json_write_array_begin(writer);
    for (unsigned i = random_below(generator, 3); i > 0; i--) {
        write_object(generator,
                     (struct schema){NULL, CONDITIONS | FORM_MEMBER(KEY) | FORM_MEMBER(UNLESS_TTL), FORM_MEMBER(KEY)},
                     depth + 1, writer);
    }
    json_write_array_end(writer);
}

/* Writes a recent index, or a list of two. */
static void write_modified(struct generator *generator, struct json_writer *writer) {
    bool is_list = random_chance(generator, 20);
    if (is_list) {
        json_write_array_begin(writer);
    }
    for (int i = is_list ? 2 : 1; i > 0; i--) {
        json_write_uint64(writer, generator->index - random_below(generator, generator->index < 5 ? 1 : 5));
    }
    if (is_list) {
        json_write_array_end(writer);
    }
}

static void write_member(struct generator *generator, struct schema schema, enum operation_member member, unsigned depth,
                         struct json_writer *writer) {
    static const char *const fragments[] = {"", "a", "b/", "/", "1"};
    static const char *const amounts[] = {"1", "1", "-1", "0", "99", "9223372036854775807", "-9223372036854775808"};
    static const uint64_t ttls_ms[] = {1, 40, 40, 900, 5000, HASHMAP_TTL_MS_MAX, HASHMAP_TTL_MS_MAX + 1};
    json_write_name(writer, member_names[member]);
    if (depth > 3 || random_is_odd(generator)) {
        write_any_value(generator, writer);
        return;
    }
    switch (member) {
    case OPERATION_OP:
        json_write_text(writer, schema.op != NULL ? schema.op : "get");
        break;
    case OPERATION_KEY:
    case OPERATION_AFTER:
        write_key(generator, writer);
        break;
    case OPERATION_PREFIX:
    case OPERATION_FOLDERS:
    case OPERATION_CONTAINS:
        json_write_text(writer, RANDOM_ITEM(generator, fragments));
        break;
    case OPERATION_LIMIT:
    case OPERATION_LONGEST:
        json_write_uint64(writer, random_below(generator, 12));
        break;
    case OPERATION_TTL:
        json_write_uint64(writer, RANDOM_ITEM(generator, ttls_ms));
        break;
    case OPERATION_BY:
        write_literal(writer, RANDOM_ITEM(generator, amounts));
        break;
    case OPERATION_MODIFIED:
        write_modified(generator, writer);
        break;
    case OPERATION_BEFORE:
        json_write_uint64(writer, generator->index - random_below(generator, generator->index < 30 ? 1 : 30));
        break;
    case OPERATION_BEFORE_MS:
    case OPERATION_COUNT:
        json_write_uint64(writer, random_below(generator, 3));
        break;
    case OPERATION_EXCEPT:
        json_write_array_begin(writer);
        write_key(generator, writer);
        json_write_array_end(writer);
        break;
    case OPERATION_ABSENT:
    case OPERATION_META:
    case OPERATION_QUIET:
    case OPERATION_UNLESS_TTL:
    case OPERATION_ALL:
        json_write_bool(writer, random_chance(generator, 70));
        break;
    case OPERATION_UNTYPED:
    case OPERATION_KEEP_TTL:
    case OPERATION_DRY_RUN:
        json_write_bool(writer, random_chance(generator, 30));
        break;
    case OPERATION_IF:
        write_conditions(generator, (schema.members & FORM_MEMBER(THEN)) != 0, depth, writer);
        break;
    case OPERATION_THEN:
    case OPERATION_ELSE:
        write_branch(generator, depth, writer);
        break;
    default:
        write_stored_value(generator, writer);
    }
}

static void write_object(struct generator *generator, struct schema schema, unsigned depth, struct json_writer *writer) {
    static const char *const foreign_names[] = {"comment", "ttl", "ttlMs", "compare", "version", ""};
    json_write_object_begin(writer);
    unsigned first = random_below(generator, OPERATION_MEMBERS);
    uint32_t required = schema.required | FORM_MEMBER(OP);
    for (unsigned i = 0; i < OPERATION_MEMBERS; i++) {
        unsigned member = (first + i) % OPERATION_MEMBERS;
        uint32_t bit = UINT32_C(1) << member;
        bool omitted = (required & bit) != 0 ? random_is_odd(generator) : random_chance(generator, 50);
        if ((schema.members & bit) != 0 && !omitted) {
            write_member(generator, schema, member, depth, writer);
        }
    }
    while (random_is_odd(generator)) { /* A duplicate, or a member of another command. */
        write_member(generator, schema, random_below(generator, OPERATION_MEMBERS), depth + 1, writer);
    }
    if (random_is_odd(generator)) {
        json_write_name(writer, RANDOM_ITEM(generator, foreign_names));
        write_any_value(generator, writer);
    }
    json_write_object_end(writer);
}

void generate_register_request(struct generator *generator, bool query, struct sample *sample) {
    static const struct schema commands[] = {
        {"write", FORM_MEMBER(OP) | FORM_MEMBER(VALUE), FORM_MEMBER(VALUE)},
        {"cas", FORM_MEMBER(OP) | FORM_MEMBER(VALUE) | FORM_MEMBER(EXPECTED), FORM_MEMBER(VALUE)},
    };
    static const struct schema read = {"read", FORM_MEMBER(OP), 0};
    write_object(generator, query ? read : RANDOM_ITEM(generator, commands), 0, &sample->text);
}

void generate_hashmap_request(struct generator *generator, bool query, struct sample *sample) {
    static const struct schema queries[] = {
        {"get", FORM_MEMBER(OP) | FORM_MEMBER(KEY) | FORM_MEMBER(META), FORM_MEMBER(KEY)},
        {"list", FORM_MEMBER(OP) | FORM_MEMBER(META), FORM_MEMBER(META)},
        {"list",
         FORM_MEMBER(OP) | FORM_MEMBER(PREFIX) | FORM_MEMBER(AFTER) | FORM_MEMBER(LIMIT) | FORM_MEMBER(META) |
             FORM_MEMBER(FOLDERS) | FORM_MEMBER(CONTAINS) | FORM_MEMBER(LONGEST),
         0},
        {"count", FORM_MEMBER(OP) | FORM_MEMBER(PREFIX), 0},
        {"history", FORM_MEMBER(OP) | FORM_MEMBER(KEY) | FORM_MEMBER(PREFIX) | FORM_MEMBER(LIMIT), 0},
        {"revertible", FORM_MEMBER(OP) | FORM_MEMBER(KEY) | FORM_MEMBER(PREFIX), 0},
    };
    write_object(generator, query ? RANDOM_ITEM(generator, queries) : choose_hashmap_command(generator, true), 0,
                 &sample->text);
}
