/* Prints the help of raftctl from the tables of its commands and options. */
#include "api/raftctl/options.h"
#include "api/raftctl/options_table.h"
#include "server/base/command_line.h"
#include "server/base/installation.h"

#include <string.h>

enum {
    HELP_OPTION_WIDTH = 18, /* Columns for the name of an option and that of its value. */
    MAIN_ROWS = 2           /* The first rows of the table of options, which -h shows. */
};

static void print_row(FILE *file, const struct row *row) {
    command_line_print(file, "  --%s %-*s%s", row->name, HELP_OPTION_WIDTH - (int)strlen(row->name), row->value_name,
                       row->help);
}

static void print_own_options(FILE *file, enum options_command command) {
    bool is_first = true;
    for (const struct row *row = option_table; row < option_table + OPTION_ROWS; row++) {
        if (row->help != NULL && row->of != ALL && command_is_in(command, row->of)) {
            if (is_first) {
                fprintf(file, "\nOptions of %s:\n", command_table[command].name);
            }
            is_first = false;
            print_row(file, row);
        }
    }
}

static void print_common_help(FILE *file) {
    fputs("\nOptions of all commands:\n", file);
    for (const struct row *row = option_table; row->of == ALL; row++) {
        print_row(file, row);
    }
    command_line_print(
        file,
        "  --help               show this help, or that of a command; -h shows a summary\n"
        "  --version            show the version\n"
        "\nThese options are also environment variables: RAFTCTL_ENDPOINTS, RAFTCTL_TLS_CA and so on. There is no option for the "
        "token itself, because other users of the machine can read command lines.\n"
        "\nExit codes:\n"
        "  0    success; doctor: no findings, or only hints\n"
        "  1    rejected or failed, also a missing key or a failed condition; doctor: a problem or a warning was found\n"
        "  2    an invalid option or argument\n"
        "  3    the outcome is unknown: the request may have taken effect, or still may; lock: the lock was lost\n"
        "  4    no node could serve the request in time, and it will never take effect; lock: the lock was not acquired, and the command did not run\n"
        "  126  lock, exec: the command cannot be executed\n"
        "  127  lock, exec: there is no such command\n");
}

static void print_overview(FILE *file, bool is_brief) {
    fputs("raftctl [OPTION...] COMMAND: a client for a cluster of raftd nodes.\n\n", file);
    for (const struct command *command = command_table; command < command_table + OPTIONS_COMMANDS; command++) {
        command_line_print(file, "%.*s", (int)strcspn(command->usage, is_brief ? "\n" : ""), command->usage);
    }
    for (enum options_command command = 0; !is_brief && command < OPTIONS_COMMANDS; command++) {
        print_own_options(file, command);
    }
    if (is_brief) {
        fputs("\nExamples:\n"
              "  raftctl put app/color blue --ttl 1h\n"
              "  raftctl --endpoints http://node1:8001 get --prefix app/ --output json\n"
              "\nMain options:\n",
              file);
        for (size_t i = 0; i < MAIN_ROWS; i++) {
            print_row(file, &option_table[i]);
        }
    }
}

void options_print_help(FILE *file, enum options_command command, bool is_brief) {
    if (command == OPTIONS_COMMANDS) {
        print_overview(file, is_brief);
    } else {
        const char *details = command_table[command].details;
        command_line_print(file, "%s%s%s", command_table[command].usage, details[0] != '\0' ? "\n\n" : "", details);
        print_own_options(file, command);
    }
    if (is_brief) {
        fputs("\nraftctl --help lists all forms and options; raftctl COMMAND --help explains one.\n", file);
    } else {
        print_common_help(file);
    }
    installation_print_manual(file);
}
