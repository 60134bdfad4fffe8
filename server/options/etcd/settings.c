#include "server/options/etcd/settings.h"

#include "server/base/command_line.h"
#include "server/base/fail.h"
#include "server/base/memory.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { NUMBER_SIZE = 80 };

/* -- Go's syntax -- */

static bool is_among(const char *text, const char *const *words) {
    while (*words != NULL && strcmp(text, *words) != 0) {
        words++;
    }
    return *words != NULL;
}

/* Returns "true", "false", or NULL if `text` is neither. YAML has more words for them than Go. */
static const char *parse_switch(const char *text, bool yaml) {
    static const char *const go_true[] = {"1", "t", "T", "true", "True", "TRUE", NULL};
    static const char *const go_false[] = {"0", "f", "F", "false", "False", "FALSE", NULL};
    static const char *const yaml_true[] = {"y", "Y", "yes", "Yes", "YES", "on", "On", "ON", NULL};
    static const char *const yaml_false[] = {"n", "N", "no", "No", "NO", "off", "Off", "OFF", NULL};
    if (is_among(text, go_true) || (yaml && is_among(text, yaml_true))) {
        return "true";
    }
    return is_among(text, go_false) || (yaml && is_among(text, yaml_false)) ? "false" : NULL;
}

/* Parses an integer with an optional sign, base prefix and underscores. Saturates at the limits of int64_t. */
static bool parse_integer(const char *text, int64_t *out_number) {
    char digits[NUMBER_SIZE] = "";
    size_t size = 0;
    bool negative = text[0] == '-';
    text += negative || text[0] == '+';
    if (text[0] < '0' || text[0] > '9' || strlen(text) >= sizeof digits) {
        return false;
    }
    int base = 0;
    if (text[0] == '0' && text[1] != '\0' && strchr("bBoO", text[1]) != NULL) {
        base = strchr("bB", text[1]) != NULL ? 2 : 8;
        text += 2;
    }
    for (; *text != '\0'; text++) {
        if (*text != '_') {
            digits[size++] = *text;
        }
    }
    char *end;
    int64_t number = strtoll(digits, &end, base);
    *out_number = negative ? -number : number;
    return digits[0] >= '0' && digits[0] <= '9' && *end == '\0';
}

/* Parses a whole number like 8.589934592e+09, as templates write them into YAML. */
static bool parse_whole_float(const char *text, int64_t *out_number) {
    char *end;
    double number = strtod(text, &end);
    if (end == text || *end != '\0' || !(number > -9e18 && number < 9e18)) {
        return false;
    }
    *out_number = (int64_t)number;
    return (double)*out_number == number;
}

/* Returns true for a duration like 0, 250ms, 1.5h or 1h30m. */
static bool is_duration(const char *text) {
    static const char *const units[] = {"ns", "us", "\xC2\xB5s", "\xCE\xBCs", "ms", "s", "m", "h", NULL};
    text += text[0] == '-' || text[0] == '+';
    if (strcmp(text, "0") == 0) {
        return true;
    }
    do {
        size_t whole = strspn(text, "0123456789");
        bool point = text[whole] == '.';
        size_t fraction = point ? strspn(text + whole + 1, "0123456789") : 0;
        text += whole + point + fraction;
        char unit[8];
        size_t size = strcspn(text, ".0123456789");
        snprintf(unit, sizeof unit, "%.*s", (int)(size < sizeof unit ? size : sizeof unit), text);
        if (whole + fraction == 0 || !is_among(unit, units)) {
            return false;
        }
        text += size;
    } while (*text != '\0');
    return true;
}

/* -- Values -- */

static size_t find_row(const char *name) {
    const struct etcd_flag *flag = etcd_flag_find(name, strlen(name));
    assert(flag != NULL);
    return (size_t)(flag - etcd_flags);
}

void etcd_settings_unset(struct etcd_settings *settings, const struct etcd_flag *flag) {
    struct etcd_setting *setting = &settings->values[flag - etcd_flags];
    free(setting->text);
    *setting = (struct etcd_setting){0};
}

bool etcd_settings_set(struct etcd_settings *settings, const struct etcd_flag *flag, const char *text,
                       enum etcd_source source) {
    struct etcd_setting *setting = &settings->values[flag - etcd_flags];
    const bool yaml = source == ETCD_FROM_FILE;
    const char *value = text;
    const char *expected = NULL;
    char decimal[NUMBER_SIZE];
    int64_t number = 0;
    if (flag->type == ETCD_FLAG_SWITCH) {
        value = parse_switch(text, yaml);
        expected = value == NULL ? "true or false" : NULL;
    } else if (flag->type == ETCD_FLAG_NUMBER) {
        expected = parse_integer(text, &number) || (yaml && parse_whole_float(text, &number)) ? NULL : "a whole number";
        snprintf(decimal, sizeof decimal, "%" PRId64, number);
        value = decimal;
    } else if (flag->type == ETCD_FLAG_DURATION) {
        /* In the file, etcd takes a number of nanoseconds. */
        expected = is_duration(text) || (yaml && parse_whole_float(text, &number)) ? NULL : "a duration like 5s or 1h30m";
    }
    etcd_settings_unset(settings, flag);
    setting->source = source;
    if (expected != NULL) {
        return etcd_settings_reject_value(settings, flag->name, text, expected);
    }
    setting->text = memory_text(value, strlen(value));
    return true;
}

const char *etcd_settings_given(const struct etcd_settings *settings, const char *name) {
    const char *text = settings->values[find_row(name)].text;
    return text != NULL && text[0] != '\0' ? text : NULL;
}

const char *etcd_settings_text(const struct etcd_settings *settings, const char *name) {
    const char *given = etcd_settings_given(settings, name);
    const char *initial = etcd_flags[find_row(name)].initial;
    if (given != NULL) {
        return given;
    }
    return initial != NULL ? initial : "";
}

int64_t etcd_settings_number(const struct etcd_settings *settings, const char *name) {
    return strtoll(etcd_settings_text(settings, name), NULL, 10);
}

/* -- Messages -- */

struct etcd_label etcd_settings_label(const struct etcd_settings *settings, const char *name) {
    const size_t row = find_row(name);
    const char *key = etcd_flags[row].file_key;
    struct etcd_label label;
    char variable[COMMAND_LINE_VARIABLE_SIZE];
    switch (settings->values[row].source) {
    case ETCD_FROM_VARIABLE:
        command_line_variable("ETCD", name, variable);
        snprintf(label.text, sizeof label.text, "%s (--%s)", variable, name);
        break;
    case ETCD_FROM_FILE:
        snprintf(label.text, sizeof label.text, "%s in the configuration file", key != NULL ? key : name);
        break;
    default:
        snprintf(label.text, sizeof label.text, "--%s", name);
    }
    return label;
}

bool etcd_settings_reject(struct etcd_settings *settings, const char *name, const char *format, ...) {
    char reason[OPTIONS_MESSAGE_SIZE - ETCD_LABEL_SIZE - 2];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    return fail(&settings->error, "%s: %s", etcd_settings_label(settings, name).text, reason);
}

bool etcd_settings_reject_value(struct etcd_settings *settings, const char *name, const char *value, const char *expected) {
    settings->wrong_flag = settings->values[find_row(name)].source == ETCD_FROM_FLAG;
    return etcd_settings_reject(settings, name, "'%.200s' is not %s", value, expected);
}

void etcd_settings_note(struct etcd_settings *settings, enum diagnostics_level level, const char *format, ...) {
    char text[OPTIONS_MESSAGE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    settings->notes =
        memory_grow(settings->notes, &settings->note_capacity, settings->note_count + 1, sizeof *settings->notes);
    settings->notes[settings->note_count++] = (struct etcd_note){level, memory_text(text, strlen(text))};
}

void etcd_settings_clear(struct etcd_settings *settings) {
    for (size_t i = 0; i < etcd_flag_count; i++) {
        free(settings->values[i].text);
    }
    for (size_t i = 0; i < settings->note_count; i++) {
        free(settings->notes[i].text);
    }
    free(settings->notes);
    *settings = (struct etcd_settings){0};
}
