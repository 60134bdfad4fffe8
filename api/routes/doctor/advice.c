/* Looks up the steps of a finding in the table, and joins them into one line. */
#include "api/routes/doctor/advice.h"

#include "server/base/text.h"

#include <assert.h>
#include <string.h>

static const struct advice_part *const table[] = {&advice_on_leader,  &advice_on_contacts, &advice_on_nodes,
                                                  &advice_on_machine, &advice_on_clients,  &advice_on_tasks};

struct lookup {
    const struct checkup *checkup;
    struct checkup_finding *found;
    enum platform platform;
    uint64_t facts;
};

/* -- Steps -- */

/* Appends `part`, after the separator if neither text is empty. */
static void append_part(char *text, size_t capacity, const char *separator, const char *part) {
    text_append(text, capacity, "%s%s", text[0] != '\0' && part[0] != '\0' ? separator : "", part);
}

/* Appends a text of a row, which may be nullptr. */
static void append_text(const struct lookup *lookup, char text[CHECKUP_TEXT_SIZE], const char *pattern) {
    if (pattern != nullptr) {
        append_part(text, CHECKUP_TEXT_SIZE, "; ", advice_expand(lookup->checkup, lookup->found, pattern).text);
    }
}

/* An action for which the manager has no command becomes a part of the words. */
static struct checkup_step *add_step(const struct lookup *lookup, const char *words, const char *command) {
    assert(lookup->found->step_count < CHECKUP_STEPS_MAX);
    struct checkup_step *step = &lookup->found->steps[lookup->found->step_count++];
    *step = (struct checkup_step){.command.form = SERVICE_WORDS};
    append_text(lookup, step->words, words);
    if (command != nullptr) {
        step->command = advice_expand(lookup->checkup, lookup->found, command);
    }
    if (step->command.form == SERVICE_WORDS) {
        append_part(step->words, sizeof step->words, ": ", step->command.text);
        step->command.text[0] = '\0';
    }
    return step;
}

static void begin_step(const struct lookup *lookup, const struct advice_row *row) {
    const bool is_remote = (lookup->platform & IMAGES) != 0;
    const char *words = row->condition != nullptr ? row->condition : row->words;
    if (words == nullptr && !is_remote) {
        words = row->is_local ? "on its machine" : row->purpose;
    }
    struct checkup_step *step = add_step(lookup, words, row->command);
    step->flags = (row->condition != nullptr ? STEP_CONDITIONAL : 0U) | (row->or_replace ? STEP_OR_REPLACE : 0U);
    step->command.form = row->is_template ? SERVICE_TEMPLATE : step->command.form;
    append_text(lookup, step->remark, is_remote ? row->purpose : nullptr);
}

/* Appends a further command to the last step. After a step without a command, it becomes the next step. */
static void add_command(const struct lookup *lookup, const char *pattern) {
    struct service_command *last = &lookup->found->steps[lookup->found->step_count - 1].command;
    if (last->form == SERVICE_WORDS) {
        add_step(lookup, "then", pattern);
        return;
    }
    const struct service_command next = advice_expand(lookup->checkup, lookup->found, pattern);
    append_part(last->text, sizeof last->text, " && ", next.text);
    last->form = last->form == SERVICE_RUNNABLE ? next.form : last->form;
}

static void restate(const struct lookup *lookup, char text[CHECKUP_TEXT_SIZE], const char *pattern) {
    if (pattern != nullptr) {
        checkup_say(text, "%s", advice_expand(lookup->checkup, lookup->found, pattern).text);
    }
}

static void apply_row(const struct lookup *lookup, const struct advice_row *row) {
    struct checkup_finding *found = lookup->found;
    if (row->words != nullptr || row->condition != nullptr || row->command != nullptr) {
        begin_step(lookup, row);
    }
    if (row->then != nullptr) {
        add_command(lookup, row->then);
    }
    if (row->remark != nullptr) {
        append_text(lookup, found->steps[found->step_count - 1].remark, row->remark);
    }
    restate(lookup, found->problem, row->problem);
    restate(lookup, found->evidence, row->evidence);
}

/* -- The lookup -- */

static bool applies(const struct lookup *lookup, const struct advice_row *row) {
    return (row->on == 0 || (row->on & lookup->platform) != 0) &&
           (row->cause == 0 || row->cause == lookup->found->facts.cause) && (lookup->facts & row->with) == row->with &&
           (lookup->facts & row->without) == 0;
}

/* Applies the section that begins at `row` if one of its headings applies. Returns the end of the section. */
static const struct advice_row *apply_section(const struct lookup *lookup, const struct advice_row *row,
                                              const struct advice_row *end) {
    struct checkup_finding *found = lookup->found;
    const struct advice_row *heading = nullptr;
    for (; row < end && row->finding != nullptr; row++) {
        heading = strcmp(row->finding->code, found->code) == 0 && applies(lookup, row) ? row : heading;
    }
    for (; row < end && row->finding == nullptr; row++) {
        if (heading != nullptr && applies(lookup, row)) {
            apply_row(lookup, row);
        }
    }
    /* Only the general cure reads well in the place of the problem, where the page would put it. */
    if (found->step_count > 0 && heading != nullptr && heading->on != 0) {
        found->is_evident = false;
    }
    return row;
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

void advice_write(const struct checkup *checkup, struct checkup_finding *found) {
    const struct lookup lookup = {checkup, found, advice_find_platform(checkup),
                                  found->facts.flags | checkup_find_facts(checkup, checkup_find_subject(checkup, found))};
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        const struct advice_row *end = table[i]->rows + table[i]->count;
        for (const struct advice_row *row = table[i]->rows; row < end && found->step_count == 0;) {
            row = apply_section(&lookup, row, end);
        }
    }
    join_steps(found);
}
