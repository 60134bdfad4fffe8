#include "api/raftctl/keys/variables.h"

#include "api/raftctl/keys/request.h"
#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/machine/btree/cow_cursor.h"

#include <limits.h>
#include <stdlib.h>

constexpr size_t VARIABLE_PAGES_MAX = 32;   /* Linux's limit for NAME=VALUE with its terminator. */
constexpr size_t PATHS_SIZE = 3 * PATH_MAX; /* Linux also counts the program's path, and a script's interpreter. */

/* Returns the reason why the pair cannot be a variable, or NULL. */
static const char *check_pair(const struct pair *pair, size_t prefix_size) {
    const char *name = pair->bytes + prefix_size;
    const size_t name_size = pair->key_size - prefix_size;
    if (name_size == 0) {
        return "its name is only the prefix";
    }
    if (memchr(name, '=', name_size) != nullptr) {
        return "its name contains '='";
    }
    if (memchr(name, '\0', name_size + pair->value_size) != nullptr) {
        return "its name or value contains a NUL byte";
    }
    if (name_size + pair->value_size + sizeof "=" > VARIABLE_PAGES_MAX * (size_t)getpagesize()) {
        return "its value is too large; write it to a file with get --to";
    }
    return nullptr;
}

static char *format_variable(const struct pair *pair, size_t prefix_size) {
    const size_t name_size = pair->key_size - prefix_size, size = name_size + pair->value_size + sizeof "=";
    char *variable = memory_alloc(size);
    (void)snprintf(variable, size, "%.*s=%.*s", (int)name_size, pair->bytes + prefix_size, (int)pair->value_size,
                   pair_value(pair).data);
    return variable;
}

/* Returns the bytes that a list of arguments or variables takes in a new process. */
static size_t measure_list(const char *const *list) {
    size_t size = 0;
    for (; *list != nullptr; list++) {
        size += strlen(*list) + 1 + sizeof(char *);
    }
    return size;
}

static char **reject_pair(char **variables, const struct pair *pair, const char *reason) {
    char name[OUTPUT_NAME_SIZE];
    fatal_message_print("raftctl: the key '%s' cannot be a variable: %s\n",
                        output_format_name((struct json_span){pair->bytes, pair->key_size}, name), reason);
    variables_destroy(variables);
    return nullptr;
}

/* Only a faulty node or proxy sends such a key. */
static const struct pair *find_short_key(const struct cow_tree *keys, size_t prefix_size) {
    struct cow_cursor cursor = cow_cursor_seek(keys, "", 0, false);
    const struct pair *pair;
    while ((pair = cow_cursor_next(&cursor)) != nullptr && pair->key_size >= prefix_size) {
    }
    return pair;
}

char **variables_create(const struct cow_tree *keys, size_t prefix_size, const char *const *arguments) {
    const struct pair *short_key = find_short_key(keys, prefix_size);
    if (short_key != nullptr) {
        return reject_pair(nullptr, short_key, "it does not begin with the prefix");
    }
    size_t inherited = 0, count = 0;
    while (environ[inherited] != nullptr) {
        inherited++;
    }
    char **variables = (char **)memory_zalloc((inherited + cow_tree_count(keys) + 1) * sizeof(char *));
    for (size_t i = 0; i < inherited; i++) {
        const struct json_span name = {environ[i], strcspn(environ[i], "=")};
        /* The program may show its variables, as on a page for debugging, so it does not get raftctl's token. */
        if (!json_span_is(name, "RAFTCTL_TOKEN") &&
            cow_tree_get_suffix(keys, prefix_size, name.data, name.size) == nullptr) {
            variables[count++] = memory_text(environ[i], strlen(environ[i]));
        }
    }
    const struct pair *largest = nullptr;
    struct cow_cursor cursor = cow_cursor_seek(keys, "", 0, false);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != nullptr;) {
        if (pair->key_size == prefix_size && pair->value_size == 0 && cow_tree_count(keys) > 1) {
            continue; /* Consul marks a folder with such a key. */
        }
        const char *reason = check_pair(pair, prefix_size);
        if (reason != nullptr) {
            return reject_pair(variables, pair, reason);
        }
        variables[count++] = format_variable(pair, prefix_size);
        largest = largest == nullptr || pair->value_size > largest->value_size ? pair : largest;
    }
    const size_t size = measure_list((const char *const *)variables) + measure_list(arguments) + PATHS_SIZE;
    if (largest != nullptr && size > (size_t)sysconf(_SC_ARG_MAX)) {
        return reject_pair(variables, largest, "all variables together are too large, and this is the largest");
    }
    return variables;
}

void variables_destroy(char **variables) {
    for (size_t i = 0; variables != nullptr && variables[i] != nullptr; i++) {
        free(variables[i]);
    }
    free((void *)variables);
}
