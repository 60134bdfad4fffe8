/* A model of etcd's users and roles, written from etcd's documentation. It shares no code with raftd's check: it merges and
 * caches nothing, and tests a range key by key. */
#ifndef TESTS_SIMULATION_ETCD_USER_MODEL_H
#define TESTS_SIMULATION_ETCD_USER_MODEL_H

#include "model.h"

struct etcd_request;

enum { MODEL_NAMES = 3, MODEL_ROOT = 0, MODEL_NOBODY = MODEL_NAMES, MODEL_RANGES = 8, MODEL_TOKEN_KEY_SIZE = 32 };

/* The names of users and of roles, and the keys and ends of all grants. */
extern const char *const model_names[MODEL_NAMES + 1];
extern const struct bytes model_ranges[MODEL_RANGES][2];

struct user_model {
    bool enabled;
    uint64_t changes;
    uint64_t passwords[MODEL_NAMES]; /* The revision in a valid token; 0 if the user does not exist. */
    bool has_role[MODEL_NAMES][MODEL_NAMES];
    bool role_exists[MODEL_NAMES];
    unsigned char access[MODEL_NAMES][MODEL_RANGES]; /* By role; 1 for reading, plus 2 for writing. */
    char token_key[MODEL_TOKEN_KEY_SIZE];            /* Begins with 0 if there is none. */
};

struct model_caller {
    size_t user;
    uint64_t password; /* 0 for a certificate. */
};

/* Returns the index of a name, or MODEL_NOBODY. */
size_t user_model_find(const char *name, size_t size);
/* Applies an Auth command that is permitted. */
void user_model_apply(struct user_model *users, const struct etcd_request *request);
/* Returns true if the caller may send the request in this state. METHOD_COUNT stands for any call that needs `root`. */
bool user_model_permits(const struct user_model *users, struct model_keys keys, struct model_caller caller,
                        enum method method, struct bytes request);

#endif
