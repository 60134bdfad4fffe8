#include "api/raftctl/process/descendants.h"

#include "server/base/memory.h"

#include <dirent.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

struct process {
    pid_t id, parent, group, session;
    bool dead; /* A zombie: ended, but not yet reaped. */
};

struct processes {
    struct process *list;
    size_t count, capacity;
};

void descendants_adopt(void) {
    prctl(PR_SET_CHILD_SUBREAPER, 1);
}

/* Reads /proc/NAME/stat. Returns false if the process is gone, or `name` is not a process id. */
static bool read_process(const char *name, struct process *out_process) {
    char path[64], text[512] = "", state;
    int id, parent, group, session;
    if (sscanf(name, "%d", &id) != 1) {
        return false;
    }
    snprintf(path, sizeof path, "/proc/%d/stat", id);
    FILE *file = fopen(path, "re");
    size_t size = file != NULL ? fread(text, 1, sizeof text - 1, file) : 0;
    if (file != NULL) {
        fclose(file);
    }
    text[size] = '\0';
    const char *name_end = strrchr(text, ')'); /* The program's name may contain any character. */
    if (name_end == NULL || sscanf(name_end + 1, " %c %d %d %d", &state, &parent, &group, &session) != 4) {
        return false;
    }
    *out_process = (struct process){
        .id = id, .parent = parent, .group = group, .session = session, .dead = state == 'Z' || state == 'X'};
    return true;
}

static struct processes read_processes(void) {
    struct processes all = {0};
    struct process process;
    DIR *directory = opendir("/proc");
    for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
        if (read_process(entry->d_name, &process)) {
            all.list = memory_grow(all.list, &all.capacity, all.count + 1, sizeof *all.list);
            all.list[all.count++] = process;
        }
    }
    if (directory != NULL) {
        closedir(directory);
    }
    return all;
}

/* Moves the descendants of this process to the front of the list. Returns their number. */
static size_t partition_descendants(struct processes *all) {
    size_t found = 0, visited = 0;
    for (pid_t parent = getpid();; parent = all->list[visited++].id) {
        for (size_t i = found; i < all->count; i++) {
            if (all->list[i].parent == parent) {
                struct process child = all->list[i];
                all->list[i] = all->list[found];
                all->list[found++] = child;
            }
        }
        if (visited == found) {
            return found;
        }
    }
}

/* Returns true if `process` is the parent of `member`, in the same session but another group, and is not this process. */
static bool is_shell_of(const struct process *process, const struct process *member) {
    return process->id == member->parent && process->id != getpid() && process->session == member->session &&
           process->group != member->group;
}

bool descendants_have_shell(pid_t group) {
    struct processes all = read_processes();
    bool found = false;
    for (size_t i = 0; i < all.count; i++) {
        for (size_t j = 0; all.list[i].group == group && !all.list[i].dead && j < all.count; j++) {
            found = found || is_shell_of(&all.list[j], &all.list[i]);
        }
    }
    free(all.list);
    return found;
}

size_t descendants_signal(int number, pid_t except) {
    struct processes all = read_processes();
    size_t found = partition_descendants(&all), count = 0;
    for (size_t i = 0; i < found; i++) {
        const struct process *process = &all.list[i];
        if (!process->dead && process->id != except && process->session == getsid(0)) {
            kill(process->id, number);
            count++;
        }
    }
    free(all.list);
    return count;
}
