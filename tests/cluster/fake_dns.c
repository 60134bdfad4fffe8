/* Preloaded into raftd by tests: resolves each name by the file of that name in the directory TEST_HOSTS. The file has an
 * address, or "hang" for a lookup that lasts until the file changes. Without a file, only IP addresses resolve.
 * Each lookup creates the file NAME.PID there, and takes TEST_LOOKUP_SECONDS if that is set. */
#include <dlfcn.h>
#include <limits.h>
#include <netdb.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { ADDRESS_SIZE = 64, POLL_US = 20000 };

static bool read_address(const char *name, char out_address[ADDRESS_SIZE]) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", getenv("TEST_HOSTS"), name);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    const bool has_line = fgets(out_address, ADDRESS_SIZE, file) != NULL;
    fclose(file);
    return has_line;
}

static void record_lookup(const char *name) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s.%d", getenv("TEST_HOSTS"), name, (int)getpid());
    FILE *file = fopen(path, "we");
    if (file != NULL) {
        fclose(file);
    }
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out_list) {
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    struct addrinfo numeric = *hints;
    numeric.ai_flags |= AI_NUMERICHOST;
    record_lookup(name);
    const char *seconds = getenv("TEST_LOOKUP_SECONDS");
    if (seconds != NULL) {
        sleep((unsigned)strtoul(seconds, NULL, 10));
    }
    char address[ADDRESS_SIZE];
    while (read_address(name, address)) {
        if (strcmp(address, "hang") != 0) {
            return real(address, service, &numeric, out_list);
        }
        usleep(POLL_US);
    }
    return real(name, service, &numeric, out_list);
}
