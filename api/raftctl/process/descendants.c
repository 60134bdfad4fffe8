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
    bool dead; /* And not yet waited for. */
};

struct processes {
    struct process *list;
    size_t count, capacity;
};

void descendants_adopt(void) {
    prctl(PR_SET_CHILD_SUBREAPER, 1);
}

/* False: it has ended, or `name` is no process. */
static bool read_one(const char *name, struct process *out_process) {
    char path[64], text[512] = "", state;
    int id, parent, group, session;
    if (sscanf(name, "%d", &id) != 1) {
        return false;
    }
    snprintf(path, sizeof path, "/proc/%d/stat", id);
    FILE *file = fopen(path, "re");
    size_t got = file != NULL ? fread(text, 1, sizeof text - 1, file) : 0;
    if (file != NULL) {
        fclose(file);
    }
    text[got] = '\0';
    const char *behind = strrchr(text, ')'); /* The program's name may have anything in it. */
    if (behind == NULL || sscanf(behind + 1, " %c %d %d %d", &state, &parent, &group, &session) != 4) {
        return false;
    }
    *out_process = (struct process){
        .id = id, .parent = parent, .group = group, .session = session, .dead = state == 'Z' || state == 'X'};
    return true;
}

static struct processes read_all(void) {
    struct processes all = {0};
    struct process one;
    DIR *directory = opendir("/proc");
    for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
        if (read_one(entry->d_name, &one)) {
            all.list = memory_grow(all.list, &all.capacity, all.count + 1, sizeof *all.list);
            all.list[all.count++] = one;
        }
    }
    if (directory != NULL) {
        closedir(directory);
    }
    return all;
}

/* Puts the descendants in front of all others; answers how many they are. */
static size_t find(struct processes *all) {
    size_t found = 0, looked_at = 0;
    for (pid_t parent = getpid();; parent = all->list[looked_at++].id) {
        for (size_t i = found; i < all->count; i++) {
            if (all->list[i].parent == parent) {
                struct process child = all->list[i];
                all->list[i] = all->list[found];
                all->list[found++] = child;
            }
        }
        if (looked_at == found) {
            return found;
        }
    }
}

/* Whether it is the parent of a member of the group from outside, in the same session. */
static bool is_shell_of(const struct process *process, const struct process *member) {
    return process->id == member->parent && process->id != getpid() && process->session == member->session &&
           process->group != member->group;
}

bool descendants_have_shell(pid_t group) {
    struct processes all = read_all();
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
    struct processes all = read_all();
    size_t found = find(&all), count = 0;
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
