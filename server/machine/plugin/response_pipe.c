#include "server/machine/plugin/response_pipe.h"

#include "server/base/memory.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VARIABLE "RAFTD_RESPONSE_PIPE="

enum { VARIABLE_SIZE = 64, COPY_SIZE = 64 * 1024 };

static uintmax_t get_inode(int fd) {
    struct stat status;
    return fstat(fd, &status) == 0 ? status.st_ino : 0;
}

char **response_pipe_make_environment(int output, int responses) {
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **variables = memory_zalloc(((count + 2) * sizeof *variables) + VARIABLE_SIZE);
    variables[0] = (char *)(variables + count + 2);
    snprintf(variables[0], VARIABLE_SIZE, VARIABLE "%ju:%ju", get_inode(output), get_inode(responses));
    memcpy(variables + 1, environ, count * sizeof *variables);
    return variables;
}

/* Drops the bytes if the log is broken, so that the program goes on. */
static void write_log(const char *bytes, size_t size) {
    for (ssize_t written; size > 0 && (written = write(STDERR_FILENO, bytes, size)) > 0; size -= (size_t)written) {
        bytes += written;
    }
}

static void *copy_output(void *argument) {
    const int output = *(int *)argument;
    free(argument);
    char bytes[COPY_SIZE];
    fcntl(output, F_SETFL, 0);
    for (ssize_t size; (size = read(output, bytes, sizeof bytes)) > 0;) {
        write_log(bytes, (size_t)size);
    }
    close(output);
    return NULL;
}

bool response_pipe_forward_output(int output, const char *bytes, size_t size) {
    write_log(bytes, size);
    int *argument = memory_zalloc(sizeof *argument);
    *argument = output;
    sigset_t all, previous;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    pthread_t thread;
    const int error = pthread_create(&thread, NULL, copy_output, argument);
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    if (error != 0) {
        free(argument);
        return false;
    }
    pthread_detach(thread);
    return true;
}
