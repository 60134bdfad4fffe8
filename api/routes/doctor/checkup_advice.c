/* Builds the steps of a finding, and joins them into one line. Under compose, all nodes are on one machine and have known
 * names, so each command runs as it is. */
#include "api/routes/doctor/checkup.h"

#include "server/base/text.h"
#include "server/options/options_table.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* -- Commands -- */

struct service_command checkup_format_command(enum service_form form, const char *format, ...) {
    struct service_command command = {.form = form};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(command.text, sizeof command.text, format, arguments);
    va_end(arguments);
    return command;
}

struct service_command checkup_command_for(const struct checkup *checkup, raft_node_id id, enum service_action action) {
    struct service_command command = service_format_command(&checkup->service, action, id, id == checkup->self);
    if (checkup->has_etcd_options && checkup->service.manager == SERVICE_NONE && action == SERVICE_STATUS) {
        text_append(command.text, sizeof command.text, ",etcd"); /* The program may be installed under this name. */
    }
    return command;
}

struct service_command checkup_command(const struct checkup *checkup, const struct checkup_finding *found,
                                       enum service_action action) {
    return checkup_command_for(checkup, found->node, action);
}

struct service_command checkup_choose_command(const struct checkup *checkup, raft_node_id id, const char *program,
                                              const char *format, ...) {
    if (checkup_has_remote_commands(checkup)) {
        return service_format_exec(&checkup->service, id, program);
    }
    struct service_command command = {.form = SERVICE_RUNNABLE};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(command.text, sizeof command.text, format, arguments);
    va_end(arguments);
    return command;
}

struct service_command checkup_doctor_command(const struct checkup *checkup, raft_node_id id, const char *url) {
    return checkup_choose_command(checkup, id, "raftd doctor", "raftd doctor %s", url);
}

struct service_command checkup_start_command(const struct checkup *checkup, const raft_node_id *ids, size_t count) {
    struct service_command command =
        service_format_command(&checkup->service, SERVICE_START, count > 0 ? ids[0] : 0, false);
    for (size_t i = 1; i < count; i++) {
        service_include_node(&checkup->service, ids[i], &command);
    }
    return command;
}

/* -- Options -- */

/* Returns the option of this name if the operator sets it by its variable, or else NULL. The chart owns a few more options
 * than docker-compose.yml; checkup_helm.c replaces the advice that names them. */
static const struct option *find_variable_option(const char *name, size_t size) {
    static const char *const fixed[] = {"id",       "listen",   "advertise", "client-url",   "data-dir", "cluster",
                                        "join",     "discover", "expect",    "learner",      "restore",  "insecure",
                                        "tls-cert", "tls-key",  "tls-ca",    "tls-optional", "dry-run"};
    for (size_t i = 0; i < sizeof fixed / sizeof fixed[0]; i++) {
        if (text_equals(name, size, fixed[i])) {
            return NULL;
        }
    }
    for (const struct option *option = options_table; option < options_table + options_count; option++) {
        if (text_equals(name, size, option->name)) {
            return option;
        }
    }
    return NULL;
}

struct checkup_flag checkup_name_flag(const struct checkup *checkup, const char *name) {
    struct checkup_flag flag;
    char counterpart[COMMAND_LINE_VARIABLE_SIZE];
    const struct option *option = NULL;
    if (checkup->has_etcd_options) {
        option = options_find_counterpart(name, strlen(name), counterpart);
    } else if (checkup_has_remote_commands(checkup)) {
        option = find_variable_option(name, strlen(name));
        command_line_variable("RAFTD", name, counterpart);
    }
    if (option != NULL) {
        snprintf(flag.text, sizeof flag.text, "%s%s%s", checkup_is_under_helm(checkup) ? "env." : "", counterpart,
                 option->kind == OPTION_SWITCH ? "=true" : "");
    } else {
        snprintf(flag.text, sizeof flag.text, "--%s", name);
    }
    return flag;
}

void checkup_name_variables(const struct checkup *checkup, char *text, size_t capacity) {
    if (!checkup_has_remote_commands(checkup) || checkup->has_etcd_options) {
        return;
    }
    for (char *at = strstr(text, "--"); at != NULL; at = strstr(at + 1, "--")) {
        const size_t size = strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789-");
        const struct option *option = find_variable_option(at + 2, size - 2);
        if (option != NULL && (at == text || at[-1] == ' ' || at[-1] == '(')) {
            char rest[CHECKUP_COMMAND_SIZE];
            snprintf(rest, sizeof rest, "%s", at + size);
            *at = '\0';
            text_append(text, capacity, "%s%s", checkup_name_flag(checkup, option->name).text, rest);
        }
    }
}

/* -- Steps -- */

void checkup_replace_phrase(char text[CHECKUP_TEXT_SIZE], const char *phrase, const char *replacement) {
    char *at = strstr(text, phrase);
    if (at != NULL) {
        char rest[CHECKUP_TEXT_SIZE];
        checkup_say(rest, "%s", at + strlen(phrase));
        *at = '\0';
        text_append(text, CHECKUP_TEXT_SIZE, "%s%s", replacement, rest);
    }
}

/* Appends `part`, after the separator if neither text is empty. */
static void append_part(char *text, size_t capacity, const char *separator, const char *part) {
    text_append(text, capacity, "%s%s", text[0] != '\0' && part[0] != '\0' ? separator : "", part);
}

static struct checkup_step *get_last_step(struct checkup_finding *found) {
    assert(found->step_count > 0);
    return &found->steps[found->step_count - 1];
}

void checkup_add_step(struct checkup_finding *found, unsigned flags, struct service_command command, const char *format,
                      ...) {
    assert(found->step_count < CHECKUP_STEPS_MAX);
    struct checkup_step *step = &found->steps[found->step_count++];
    *step = (struct checkup_step){.flags = flags, .command = command};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(step->words, sizeof step->words, format, arguments);
    va_end(arguments);
    if (command.form == SERVICE_WORDS) {
        append_part(step->words, sizeof step->words, ": ", command.text);
        step->command.text[0] = '\0';
    }
}

void checkup_add_text(struct checkup_finding *found, const char *format, ...) {
    char words[CHECKUP_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(words, sizeof words, format, arguments);
    va_end(arguments);
    checkup_add_step(found, STEP_PLAIN, CHECKUP_NO_COMMAND, "%s", words);
}

void checkup_add_command(struct checkup_finding *found, struct service_command command) {
    if (found->step_count == 0 || get_last_step(found)->command.form == SERVICE_WORDS) {
        checkup_add_step(found, STEP_PLAIN, command, "%s", found->step_count > 0 ? "then" : "");
        return;
    }
    struct service_command *last = &get_last_step(found)->command;
    append_part(last->text, sizeof last->text, " && ", command.text);
    last->form = last->form == SERVICE_RUNNABLE ? command.form : last->form;
}

void checkup_remark(struct checkup_finding *found, const char *format, ...) {
    char remark[CHECKUP_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(remark, sizeof remark, format, arguments);
    va_end(arguments);
    append_part(get_last_step(found)->remark, CHECKUP_TEXT_SIZE, "; ", remark);
}

/* Sets the words of the last step. If it has some already, the new ones become a remark. */
static void describe_command(struct checkup_finding *found, unsigned flags, const char *words) {
    struct checkup_step *step = get_last_step(found);
    if (step->words[0] != '\0') {
        checkup_remark(found, "%s", words);
    } else {
        step->flags |= flags;
        checkup_say(step->words, "%s", words);
    }
}

void checkup_add_condition(struct checkup_finding *found, const char *condition) {
    describe_command(found, STEP_CONDITIONAL, condition);
}

void checkup_advise(struct checkup_finding *found, struct service_command command) {
    found->step_count = 0;
    checkup_add_command(found, command);
}

void checkup_advise_step(const struct checkup *checkup, struct checkup_finding *found, const char *words,
                         struct service_command command) {
    if (checkup_has_remote_commands(checkup)) {
        checkup_advise(found, command);
        checkup_remark(found, "%s", words);
    } else {
        found->step_count = 0;
        checkup_add_step(found, STEP_PLAIN, command, "%s", words);
    }
}

void checkup_advise_there(const struct checkup *checkup, struct checkup_finding *found, enum service_action action) {
    checkup_advise(found, checkup_command(checkup, found, action));
    if (!checkup_has_remote_commands(checkup)) {
        describe_command(found, STEP_PLAIN, "on its machine");
    }
}

void checkup_advise_tool(const struct checkup *checkup, struct checkup_finding *found, const char *tool,
                         const char *place) {
    char words[CHECKUP_TEXT_SIZE];
    checkup_say(words, "on %s", checkup_is_under_compose(checkup) ? "Docker's machine" : place);
    checkup_advise_step(checkup, found, words, checkup_format_command(SERVICE_RUNNABLE, "%s", tool));
}

void checkup_advise_text(struct checkup_finding *found, const char *format, ...) {
    struct service_command words = {.form = SERVICE_WORDS};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(words.text, sizeof words.text, format, arguments);
    va_end(arguments);
    checkup_advise(found, words);
}

/* -- The steps as one line -- */

/* Appends "WORDS: COMMAND", or the one that the step has. */
static void append_step(char *text, size_t capacity, const struct checkup_step *step) {
    append_part(text, capacity, "; ", step->words);
    append_part(text, capacity, step->words[0] != '\0' ? ": " : "; ", step->command.text);
}

/* Writes "WORDS: COMMAND   # REMARK; WORDS: COMMAND; REMARK". All that follows the first step is a comment, so a shell runs
 * at most that step, and only if it has no words: those may name a condition or a place, which the reader must check. */
static void join_steps(struct checkup_finding *found) {
    char comment[CHECKUP_COMMAND_SIZE] = "";
    for (size_t i = 0; i < found->step_count; i++) {
        append_step(i == 0 ? found->command : comment, CHECKUP_COMMAND_SIZE, &found->steps[i]);
        append_part(comment, sizeof comment, "; ", found->steps[i].remark);
    }
    append_part(found->command, sizeof found->command, "   # ", comment);
}

/* Names the options as the operator sets them, and quotes IPv6 URLs, whose brackets some shells take for a pattern. */
static void adapt_text(const struct checkup *checkup, char *text, size_t capacity) {
    checkup_name_variables(checkup, text, capacity);
    for (char *at = text; (at = strstr(at, "://[")) != NULL && strlen(text) + 2 < capacity;) {
        char *begin = at, *end = at + strcspn(at, " ,;");
        while (begin > text && begin[-1] != ' ') {
            begin--;
        }
        memmove(end + 2, end, strlen(end) + 1);
        memmove(begin + 1, begin, (size_t)(end - begin));
        *begin = end[1] = '\'';
        at = end + 2;
    }
}

void checkup_finish_advice(const struct checkup *checkup, struct checkup_finding *found) {
    for (struct checkup_step *step = found->steps; step < found->steps + found->step_count; step++) {
        adapt_text(checkup, step->words, sizeof step->words);
        adapt_text(checkup, step->command.text, sizeof step->command.text);
        adapt_text(checkup, step->remark, sizeof step->remark);
    }
    join_steps(found);
}
