/* Seeded generators of commands and queries, valid and invalid. */
#ifndef RAFTD_TESTS_PROPERTIES_GENERATOR_H
#define RAFTD_TESTS_PROPERTIES_GENERATOR_H

#include "server/json/json.h"

#define COUNT_OF(array) (sizeof(array) / sizeof(array)[0])

enum { LARGE_VALUE_BYTES = 150000 /* A wide transaction that reads such a value exceeds the limit of a result. */ };

struct generator {
    uint64_t random;
    const void *state; /* The state that will receive the request. */
    uint64_t index;    /* Log index of the last entry. */
    uint32_t level;    /* Feature level of the cluster. */
    unsigned step;     /* Number of commands so far. */
    unsigned keys;     /* Number of distinct ordinary keys. */
    unsigned oddity;   /* Percentage of this request's members that are unusual or invalid. */
    bool compacts;     /* This run compacts at most revisions. */
    bool large;        /* This run has large values. */
};

/* A command or query. */
struct sample {
    struct json_writer text;
    struct json_writer twin; /* The same request after its way through another encoding; empty if there is none. */
};

struct generator generator_create(uint64_t seed);
/* Returns a number below `bound`. */
unsigned random_below(struct generator *generator, size_t bound);
/* Returns true with the given probability. */
bool random_chance(struct generator *generator, unsigned percent);
/* Returns true if the next member should be unusual. */
bool random_is_odd(struct generator *generator);
#define RANDOM_ITEM(generator, array) ((array)[random_below(generator, COUNT_OF(array))])

/* Writes JSON text as a value. */
void write_literal(struct json_writer *writer, const char *text);
/* Writes a string of `size` equal letters. */
void write_long_string(struct json_writer *writer, char letter, size_t size);
/* Writes a value of any type, with extreme numbers and unusual strings. */
void write_any_value(struct generator *generator, struct json_writer *writer);

/* Each writes a request that is meant as a query if `query` is true, and as a command otherwise. */
void generate_register_request(struct generator *generator, bool query, struct sample *sample);
void generate_hashmap_request(struct generator *generator, bool query, struct sample *sample);
void generate_etcd_request(struct generator *generator, bool query, struct sample *sample);
void generate_sqlite_request(struct generator *generator, bool query, struct sample *sample);

#endif
