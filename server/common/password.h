/* Passwords of etcd's users, as bcrypt hashes. Hashing and verifying take about 60 ms at the default cost, and twice as
 * long with each step, so the event loop must not do either. Thread-safe. */
#ifndef RAFTD_PASSWORD_H
#define RAFTD_PASSWORD_H

#include <stdbool.h>

enum {
    PASSWORD_BYTES_MAX = 72, /* bcrypt ignores the rest. */
    PASSWORD_HASH_SIZE = 61  /* With the NUL. */
};

struct crypt_data;

struct password_hasher {
    /* crypt_r. Only the program sets it, so libraftd needs no libcrypt. NULL: the functions below return false. */
    char *(*crypt)(const char *password, const char *setting, struct crypt_data *data);
    long cost; /* --bcrypt-cost. As in etcd, any value outside of 4 to 31 means 10. */
};

/* Hashes the password with a new salt. Returns false if it is too long, or the system has no bcrypt. */
bool password_hash(const struct password_hasher *hasher, const char *password, char out_hash[PASSWORD_HASH_SIZE]);
/* Returns true if `hash` is a bcrypt hash whose cost is at most 14 or the hasher's. Others may take days. Quick. */
bool password_can_verify(const struct password_hasher *hasher, const char *hash);
/* Returns true if password_can_verify accepts `hash`, and the password matches it. */
bool password_verify(const struct password_hasher *hasher, const char *password, const char *hash);
/* Returns true if password_hash could have produced `hash`: it has the hasher's cost, and the password matches it. */
bool password_is_current(const struct password_hasher *hasher, const char *password, const char *hash);

#endif
