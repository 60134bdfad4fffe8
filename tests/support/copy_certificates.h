/* Certificates of an authority and two nodes. server/certs.sh is slow, so it runs once for each test program. */
#ifndef RAFTD_TESTS_COPY_CERTIFICATES_H
#define RAFTD_TESTS_COPY_CERTIFICATES_H

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char original_certificates[64];
static pid_t original_certificates_creator;

static inline void remove_original_certificates(void) {
    char command[128];
    snprintf(command, sizeof command, "rm -rf %s", original_certificates);
    if (getpid() == original_certificates_creator && system(command) != 0) {
        abort();
    }
}

/* Copies the certificates and their keys into the existing directory `target`. */
static inline void copy_certificates(const char *target) {
    char command[256];
    if (original_certificates[0] == '\0') {
        snprintf(original_certificates, sizeof original_certificates, "/tmp/raftd-certificates-XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(original_certificates));
        original_certificates_creator = getpid();
        atexit(remove_original_certificates);
        snprintf(command, sizeof command, "server/certs.sh %s 2 >/dev/null", original_certificates);
        ck_assert_int_eq(system(command), 0);
    }
    snprintf(command, sizeof command, "cp -a %s/. %.64s", original_certificates, target);
    ck_assert_int_eq(system(command), 0);
}

#endif
