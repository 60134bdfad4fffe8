#include "api/raftctl/options.h"

#include "api/raftctl/words/suggestion.h"

#include "server/base/command_line.h"
#include "server/base/duration.h"
#include "server/json/json.h"
#include "server/json/word.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define ID_MAX         ((UINT64_C(1) << 53) - 1)
#define KEY_TTL_MAX_MS UINT64_C(3153600000000) /* 100 years. */

enum {
    DESCRIPTION_MAX = 128,
    MESSAGE_TEXT_MAX = 200,
    SECONDS_MAX = 3600,
    CONNECTIONS_MAX = 1024,
    VALUE_BYTES_MAX = 1 << 20
};

static const char *const names[OPTIONS_COMMANDS] = {"propose", "query",    "put",    "get",   "del",     "ls",
                                                    "import",  "export",   "status", "watch", "members", "transfer",
                                                    "upgrade", "snapshot", "doctor", "bench", "lock",    "failover"};

const char *options_command_name(enum options_command command) {
    return names[command];
}

/* -- Values -- */

bool options_number(const char *text, uint64_t minimum, uint64_t maximum, uint64_t *out_number) {
    uint64_t number;
    if (!json_number_uint64(json_span_of(text), maximum, &number) || number < minimum) {
        return false;
    }
    *out_number = number;
    return true;
}

/* -- The table of options -- */

enum kind {
    TEXT,
    ANY_TEXT,
    DURATION,
    LIFETIME,
    TIMEOUT,
    NUMBER32,
    NUMBER64,
    OUTPUT,
    CONSISTENCY,
    FROM,
    SWITCH,
    STRICT_SWITCH
};

#define OF(command) (1 << OPTIONS_##command)

enum { ALL = (1 << OPTIONS_COMMANDS) - 1, READERS = OF(QUERY) | OF(GET) | OF(LS) };

struct row {
    const char *name;
    int of; /* The commands that know it. Rows of different commands may have the same name. */
    enum kind kind;
    size_t offset;
    uint64_t minimum, maximum;
};

#define AT(member) offsetof(struct options, member)

static const struct row table[] = {
    {"endpoints", ALL, TEXT, AT(endpoints), 0, 0},
    {"token-file", ALL, TEXT, AT(token_file), 0, 0},
    {"tls-ca", ALL, TEXT, AT(tls_ca), 0, 0},
    {"tls-cert", ALL, TEXT, AT(tls_cert), 0, 0},
    {"tls-key", ALL, TEXT, AT(tls_key), 0, 0},
    {"timeout", ALL, TIMEOUT, AT(timeout_ms), 0, OPTIONS_TIMEOUT_MAX_MS},
    {"output", ALL, OUTPUT, AT(json), 0, 0},
    {"file", OF(PROPOSE) | OF(PUT), TEXT, AT(file), 0, 0},
    {"key", OF(PROPOSE) | OF(PUT) | OF(DEL), TEXT, AT(key), 0, 0},
    {"consistency", READERS | OF(BENCH), CONSISTENCY, AT(consistency), 0, 0},
    {"min-index", READERS, NUMBER64, AT(min_index), 0, ID_MAX},
    {"watch", OF(QUERY) | OF(GET), SWITCH, AT(watch), 0, 0},
    {"from", OF(WATCH), FROM, AT(from), 1, ID_MAX},
    {"count", OF(WATCH), NUMBER64, AT(count), 1, ID_MAX},
    {"learner", OF(MEMBERS), SWITCH, AT(learner), 0, 0},
    {"connections", OF(BENCH), NUMBER32, AT(connections), 1, CONNECTIONS_MAX},
    {"seconds", OF(BENCH), NUMBER32, AT(seconds), 1, SECONDS_MAX},
    {"reads", OF(BENCH), NUMBER32, AT(reads), 0, 100},
    {"value-bytes", OF(BENCH), NUMBER32, AT(value_bytes), 0, VALUE_BYTES_MAX},
    {"command", OF(BENCH), TEXT, AT(bench_command), 0, 0},
    {"query", OF(BENCH), TEXT, AT(bench_query), 0, 0},
    {"ttl", OF(LOCK), DURATION, AT(ttl_ms), 0, OPTIONS_TIMEOUT_MAX_MS},
    {"ttl", OF(PUT), LIFETIME, AT(key_ttl_ms), 0, KEY_TTL_MAX_MS},
    {"json", OF(PUT), STRICT_SWITCH, AT(is_json_value), 0, 0},
    {"if-absent", OF(PUT), STRICT_SWITCH, AT(if_absent), 0, 0},
    {"if-exists", OF(PUT), STRICT_SWITCH, AT(if_exists), 0, 0},
    {"if-match", OF(PUT) | OF(DEL), NUMBER64, AT(if_match), 1, INT64_MAX},
    {"prefix", OF(GET) | OF(DEL) | OF(LS) | OF(EXPORT), STRICT_SWITCH, AT(prefix), 0, 0},
    {"prefix", OF(IMPORT), ANY_TEXT, AT(key_prefix), 0, 0},
    {"all", OF(DEL), STRICT_SWITCH, AT(all), 0, 0},
    {"raw", OF(GET), STRICT_SWITCH, AT(raw), 0, 0},
    {"dry-run", OF(IMPORT), STRICT_SWITCH, AT(dry_run), 0, 0},
    {"empty-values", OF(IMPORT), STRICT_SWITCH, AT(empty_values), 0, 0},
};

enum { ROWS = sizeof table / sizeof table[0] };

static bool choose(const char *value, const char *const *words, size_t count, size_t *out_choice) {
    for (size_t i = 0; i < count; i++) {
        if (strcmp(value, words[i]) == 0) {
            *out_choice = i;
            return true;
        }
    }
    return false;
}

/* False: the value is none that the option could have. */
static bool set(struct options *options, const struct row *row, const char *value) {
    static const char *const outputs[] = {"table", "json"}, *const levels[] = {"linearizable", "lease", "stale"},
                             *const nothing[] = {"0s", "0ms", "0m"};
    char *at = (char *)options + row->offset;
    uint64_t number;
    size_t choice;
    switch (row->kind) {
    case TEXT:
    case ANY_TEXT:
        memcpy(at, &value, sizeof value);
        return value[0] != '\0' || row->kind == ANY_TEXT;
    case LIFETIME:
        *(uint64_t *)(void *)at = duration_parse(value, strlen(value), row->maximum);
        return *(uint64_t *)(void *)at > 0;
    case DURATION:
        *(uint32_t *)(void *)at = (uint32_t)duration_parse(value, strlen(value), row->maximum);
        return *(uint32_t *)(void *)at > 0;
    case TIMEOUT:
        options->once = choose(value, nothing, 3, &choice);
        options->timeout_ms = (uint32_t)duration_parse(value, strlen(value), row->maximum);
        return options->once || options->timeout_ms > 0;
    case NUMBER32:
        if (!options_number(value, row->minimum, row->maximum, &number)) {
            return false;
        }
        *(uint32_t *)(void *)at = (uint32_t)number;
        return true;
    case NUMBER64:
        return options_number(value, row->minimum, row->maximum, (uint64_t *)(void *)at);
    case OUTPUT:
        if (!choose(value, outputs, 2, &choice)) {
            return false;
        }
        options->json = choice == 1;
        return true;
    case CONSISTENCY:
        if (!choose(value, levels, 3, &choice)) {
            return false;
        }
        options->consistency = (enum raftclient_consistency)choice;
        return true;
    case FROM:
        if (strcmp(value, "now") == 0) {
            options->from = RAFTCLIENT_FROM_NOW;
            return true;
        }
        return options_number(value, row->minimum, row->maximum, &options->from);
    case SWITCH:
    case STRICT_SWITCH:
        *(bool *)at = strcmp(value, "true") == 0;
        return row->kind == SWITCH || *(bool *)at || strcmp(value, "false") == 0;
    }
    return false;
}

/* What set would take. */
static void describe(const struct row *row, char *out, size_t size) {
    switch (row->kind) {
    case TEXT:
    case ANY_TEXT:
        snprintf(out, size, "it must not be empty");
        return;
    case LIFETIME:
        snprintf(out, size, "it takes a duration with a unit, such as 30s, 1.5s, 1h30m or 7d, of at most 100 years");
        return;
    case DURATION:
    case TIMEOUT:
        snprintf(out, size, "it takes a duration with a unit, such as 500ms, 30s or 1m, of at most %" PRIu64 "m",
                 row->maximum / 60000);
        return;
    case OUTPUT:
        snprintf(out, size, "it takes table or json");
        return;
    case CONSISTENCY:
        snprintf(out, size, "it takes linearizable, lease or stale");
        return;
    case NUMBER32:
    case NUMBER64:
    case FROM:
        snprintf(out, size, "it takes %sa number from %" PRIu64 " to %" PRIu64, row->kind == FROM ? "now, or " : "",
                 row->minimum, row->maximum);
        return;
    case SWITCH:
    case STRICT_SWITCH:
        snprintf(out, size, "it takes no value");
        return;
    }
}

/* -- The command line -- */

struct reading {
    struct options options;
    bool given[ROWS];
    bool has_command;
    char *message;
    size_t message_size;
};

__attribute__((format(printf, 2, 3))) static enum options_end wrong(struct reading *reading, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reading->message, reading->message_size, format, arguments);
    va_end(arguments);
    return OPTIONS_WRONG;
}

static bool knows(enum options_command command, int of) {
    return (of & (1 << command)) != 0;
}

/* Returns the row of the option at `at`, or ROWS. Of two rows with its name, it prefers the command's, even if the command
 * is one of the later words. */
static size_t find_row(const struct reading *reading, const char *const *at, const char **out_value) {
    size_t first = command_line_find(*at, table, sizeof table[0], ROWS, out_value), command = reading->options.command;
    while (command == OPTIONS_COMMANDS && *++at != NULL) {
        choose(*at, names, OPTIONS_COMMANDS, &command);
    }
    for (size_t i = first; i < ROWS; i++) {
        if (strcmp(table[i].name, table[first].name) == 0 && knows((enum options_command)command, table[i].of)) {
            return i;
        }
    }
    return first;
}

static enum options_end reject_option(struct reading *reading, const char *word) {
    const char *known[ROWS];
    size_t count = 0;
    for (size_t i = 0; i < ROWS; i++) {
        if (!reading->has_command || knows(reading->options.command, table[i].of)) {
            known[count++] = table[i].name;
        }
    }
    const char *meant = suggestion_for_option(word, known, count);
    if (meant != NULL) {
        return wrong(reading, "unknown option '%.*s'; did you mean --%s? See raftctl --help", MESSAGE_TEXT_MAX, word,
                     meant);
    }
    return wrong(reading, "unknown option '%.*s'; see raftctl --help%s", MESSAGE_TEXT_MAX, word,
                 reading->options.command == OPTIONS_PUT ? ". Before a value that begins with a dash, write --" : "");
}

static enum options_end reject_command(struct reading *reading, const char *word) {
    const char *meant = suggestion_for_command(word, names, OPTIONS_COMMANDS);
    if (meant != NULL) {
        return wrong(reading, "unknown command '%.*s'; did you mean '%s'? See raftctl --help", MESSAGE_TEXT_MAX, word,
                     meant);
    }
    return wrong(reading, "unknown command '%.*s'; see raftctl --help", MESSAGE_TEXT_MAX, word);
}

static enum options_end read_option(struct reading *reading, const char *const **at) {
    const char *word = **at, *value;
    if (strcmp(word, "--token") == 0 || strncmp(word, "--token=", 8) == 0) {
        return wrong(reading,
                     "a token on the command line could be read by everybody on this machine (ps) and stays in the shell's "
                     "history; use --token-file or RAFTCTL_TOKEN");
    }
    const size_t found = find_row(reading, *at, &value);
    const struct row *row = &table[found];
    if (found == ROWS) {
        return reject_option(reading, word);
    }
    if (value == NULL && (row->kind == SWITCH || row->kind == STRICT_SWITCH)) {
        value = "true";
    }
    if (value == NULL && (*at)[1] != NULL) {
        value = *++*at;
    }
    if (value == NULL) {
        return wrong(reading, "--%s needs a value", row->name);
    }
    reading->given[found] = true;
    if (!set(&reading->options, row, value)) {
        char takes[DESCRIPTION_MAX];
        describe(row, takes, sizeof takes);
        return wrong(reading, "--%s: '%.*s' is not valid: %s", row->name, MESSAGE_TEXT_MAX, value, takes);
    }
    return OPTIONS_RUN;
}

static enum options_end read_word(struct reading *reading, const char *word) {
    struct options *options = &reading->options;
    if (!reading->has_command) {
        size_t command;
        if (!choose(word, names, OPTIONS_COMMANDS, &command)) {
            return reject_command(reading, word);
        }
        options->command = (enum options_command)command;
        reading->has_command = true;
        return OPTIONS_RUN;
    }
    if (options->argument_count == OPTIONS_ARGUMENTS_MAX) {
        return wrong(reading, "unexpected argument '%.*s'", MESSAGE_TEXT_MAX, word);
    }
    options->arguments[options->argument_count++] = word;
    return OPTIONS_RUN;
}

static enum options_end check(struct reading *reading) {
    if (!reading->has_command) {
        return wrong(reading, "a command is missing; see raftctl --help");
    }
    for (size_t i = 0; i < ROWS; i++) {
        if (reading->given[i] && !knows(reading->options.command, table[i].of)) {
            return wrong(reading, "--%s is not an option of %s", table[i].name, names[reading->options.command]);
        }
    }
    return OPTIONS_RUN;
}

static enum options_end read_environment(struct reading *reading, const char *const *environment) {
    for (size_t i = 0; i < ROWS; i++) {
        char name[COMMAND_LINE_VARIABLE_SIZE];
        command_line_variable("RAFTCTL", table[i].name, name);
        const char *value = table[i].of == ALL ? command_line_environment(environment, name) : NULL;
        if (value != NULL && !reading->given[i] && !set(&reading->options, &table[i], value)) {
            char takes[DESCRIPTION_MAX];
            describe(&table[i], takes, sizeof takes);
            return wrong(reading, "%s: '%.*s' is not valid: %s", name, MESSAGE_TEXT_MAX, value, takes);
        }
    }
    if (reading->options.token_file == NULL) {
        reading->options.token = command_line_environment(environment, "RAFTCTL_TOKEN");
    }
    return OPTIONS_RUN;
}

enum options_end options_read(const char *const *arguments, const char *const *environment, struct options *out_options,
                              char *message, size_t message_size) {
    struct reading reading = {.options = {.command = OPTIONS_COMMANDS,
                                          .endpoints = "http://127.0.0.1:8001",
                                          .from = RAFTCLIENT_FROM_NOW,
                                          .connections = 16,
                                          .seconds = 5,
                                          .value_bytes = 64},
                              .message = message,
                              .message_size = message_size};
    bool only_words = false, help = false;
    enum options_end end = OPTIONS_RUN;
    for (const char *const *at = arguments; *at != NULL && end == OPTIONS_RUN; at++) {
        bool is_negative_value = reading.options.command == OPTIONS_PUT && (*at)[0] == '-' && json_is_digit((*at)[1]);
        if (only_words || (*at)[0] != '-' || (*at)[1] == '\0' || is_negative_value) {
            reading.options.is_last_literal = only_words;
            end = read_word(&reading, *at);
        } else if (strcmp(*at, "--") == 0 && reading.options.command == OPTIONS_LOCK) {
            reading.options.program = at + 1; /* Its options are its own. */
            break;
        } else if (strcmp(*at, "--") == 0) {
            only_words = true;
        } else if (strcmp(*at, "--help") == 0 || strcmp(*at, "-h") == 0) {
            help = true;
        } else if (strcmp(*at, "--version") == 0) {
            return OPTIONS_VERSION;
        } else {
            end = read_option(&reading, &at);
        }
    }
    if (end == OPTIONS_RUN && !help) {
        end = check(&reading);
    }
    if (end == OPTIONS_RUN && !help) {
        end = read_environment(&reading, environment);
    }
    if (end == OPTIONS_RUN && !help && reading.options.once && reading.options.command != OPTIONS_LOCK) {
        end = wrong(&reading, "--timeout: 0s is allowed only for lock");
    }
    *out_options = reading.options;
    return end == OPTIONS_RUN && help ? OPTIONS_HELP : end;
}
