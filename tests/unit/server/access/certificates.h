/* A fixture: a directory with an authority, the certificates of two nodes, and any that a test issues. */
#ifndef RAFTD_TESTS_CERTIFICATES_H
#define RAFTD_TESTS_CERTIFICATES_H

#include "server/access/tls.h"
#include "tests/support/check_main.h"
#include "tests/support/copy_certificates.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char folder[64];
static char paths[3][128];
static struct tls_files files;
static struct tls_owner owner;

static inline void run(const char *format, const char *argument) {
    char command[512];
    char line[1024];
    snprintf(line, sizeof line, format, argument);
    snprintf(command, sizeof command, "cd %.60s && { %.400s; } >/dev/null 2>&1", folder, line);
    ck_assert_msg(system(command) == 0, "%s", command);
}

/* Issues a certificate from the authority, with `lines` as its extensions. */
static inline void issue_to(const char *subject, const char *name, const char *lines, const char *more) {
    char command[400];
    snprintf(command, sizeof command,
             "printf '%s' >e; cp node2.key %s.key; openssl req -utf8 -new -key %s.key -subj '%s' | "
             "openssl x509 -req -sha256 -CA ca.pem -CAkey ca.key -CAcreateserial %s -extfile e -out %s.pem",
             lines, name, name, subject, more, name);
    run("%s", command);
}

static inline void issue(const char *name, const char *lines, const char *more) {
    issue_to("/CN=x", name, lines, more);
}

static inline void make_files(void) {
    snprintf(folder, sizeof folder, "/tmp/raftd-tls-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    copy_certificates(folder);
    static const char *const names[] = {"node1.pem", "node1.key", "ca.pem"};
    for (int i = 0; i < 3; i++) {
        snprintf(paths[i], sizeof paths[i], "%s/%s", folder, names[i]);
    }
    files = (struct tls_files){.certificate = paths[0], .key = paths[1], .authority = paths[2]};
    owner = (struct tls_owner){.id = 1};
}

static inline void remove_files(void) {
    char command[128];
    snprintf(command, sizeof command, "rm -rf %s", folder);
    ck_assert_int_eq(system(command), 0);
}

static inline struct tls *open_files(void) {
    struct tls_message message = {""};
    struct tls *tls = tls_open(&files, &owner, &message);
    ck_assert_msg(tls != NULL, "%s", message.text);
    return tls;
}

#endif
