/* claim-directory PATH: gives a missing or empty directory to the calling user. It is setuid root in the image.
 *
 * etcd's image runs as root, so compose files mount directories that belong to root. This image does not run as root, and
 * cannot start as root either: its compose files drop the capabilities that changing the user needs. A running node cannot
 * use this program, because raftd sets no_new_privs. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns true for a directory in / below which privileged programs search for code or configuration. */
static bool is_system_directory(const char *name) {
    static const char *const names[] = {"bin", "boot", "dev", "etc", "proc", "root", "run", "sbin", "sys", "usr"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return strncmp(name, "lib", 3) == 0;
}

/* Opens the directory at `path`, which it modifies, and creates what is missing. Follows neither links nor dots. Returns -1
 * with errno on failure. */
static int open_directory(char *path) {
    char *rest = NULL;
    const bool absolute = path[0] == '/';
    const char *name = strtok_r(path, "/", &rest);
    if (!absolute || name == NULL || is_system_directory(name)) {
        errno = EPERM;
        return -1;
    }
    int directory = open("/", O_RDONLY | O_DIRECTORY);
    for (; name != NULL && directory >= 0; name = strtok_r(NULL, "/", &rest)) {
        if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
            errno = EPERM;
            return -1;
        }
        if (mkdirat(directory, name, 0755) != 0 && errno != EEXIST) {
            return -1;
        }
        const int child = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
        if (child >= 0) {
            close(directory);
        }
        directory = child;
    }
    return directory;
}

/* Returns true if the directory has at most lost+found. Otherwise it sets errno. */
static bool is_empty(DIR *directory) {
    errno = 0;
    for (const struct dirent *entry = readdir(directory); entry != NULL; entry = readdir(directory)) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
            strcmp(entry->d_name, "lost+found") != 0) {
            errno = ENOTEMPTY;
            break;
        }
    }
    return errno == 0;
}

int main(int argc, char **argv) {
    if (argc != 2) {
        fputs("usage: claim-directory PATH\n", stderr);
        return 2;
    }
    umask(0022);
    char *path = strdup(argv[1]);
    const int descriptor = path != NULL ? open_directory(path) : -1;
    DIR *directory = descriptor >= 0 ? fdopendir(descriptor) : NULL;
    const bool claimed = directory != NULL && is_empty(directory) && fchown(descriptor, getuid(), getgid()) == 0 &&
                         fchmod(descriptor, 0700) == 0;
    if (!claimed) {
        fprintf(stderr, "raftd: cannot take over %s: %s\n", argv[1], strerror(errno));
    }
    if (directory != NULL) {
        closedir(directory);
    }
    free(path);
    return claimed ? EXIT_SUCCESS : EXIT_FAILURE;
}
