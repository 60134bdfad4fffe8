/* A node in a program that uses its user's locale, whose numbers have a comma: foreign start|run OPTION... Until SIGTERM.
 */
#define _GNU_SOURCE
#include <raftd/raftd.h>

#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

static int has_comma(void) {
    char text[8];
    snprintf(text, sizeof text, "%.1f", 1.5);
    return strcmp(text, "1,5") == 0;
}

int main(int count, char **words) {
    char why[RAFTD_MESSAGE_SIZE] = "";
    sigset_t signals;
    int signal;
    if (count < 2 || setlocale(LC_ALL, "") == NULL || !has_comma()) {
        fprintf(stderr, "foreign: no locale with a comma\n");
        return 1;
    }
    const struct raftd_options options = {.size = sizeof options, .arguments = (const char *const *)words + 2};
    if (strcmp(words[1], "run") == 0) {
        return raftd_run(&options, why, sizeof why) == RAFTD_ENDED && has_comma() ? 0 : 1;
    }
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    struct raftd *node = raftd_start(&options, why, sizeof why, NULL);
    int had_comma = has_comma();
    sigwait(&signals, &signal);
    raftd_stop(node);
    return node != NULL && had_comma && has_comma() ? 0 : 1;
}
