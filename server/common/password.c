#include "server/common/password.h"

#include "server/base/min_max.h"

#include <crypt.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

enum { COST_MIN = 4, COST_DEFAULT = 10, COST_ALWAYS_VERIFIED = 14, COST_MAX = 31, SALT_LENGTH = 22 };

static int choose_cost(const struct password_hasher *hasher) {
    return hasher->cost >= COST_MIN && hasher->cost <= COST_MAX ? (int)hasher->cost : COST_DEFAULT;
}

static bool run_bcrypt(const struct password_hasher *hasher, const char *password, const char *setting,
                       char out_hash[PASSWORD_HASH_SIZE]) {
    struct crypt_data data = {0};
    const char *hash = hasher->crypt != NULL ? hasher->crypt(password, setting, &data) : NULL;
    return hash != NULL && snprintf(out_hash, PASSWORD_HASH_SIZE, "%s", hash) == PASSWORD_HASH_SIZE - 1;
}

bool password_hash(const struct password_hasher *hasher, const char *password, char out_hash[PASSWORD_HASH_SIZE]) {
    static const char digits[] = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    char setting[PASSWORD_HASH_SIZE] = {0};
    char *salt = setting + snprintf(setting, sizeof setting, "$2a$%02d$", choose_cost(hasher));
    if (strlen(password) > PASSWORD_BYTES_MAX || getrandom(salt, SALT_LENGTH, 0) != SALT_LENGTH) {
        return false;
    }
    for (size_t i = 0; i < SALT_LENGTH; i++) { /* musl has no crypt_gensalt. */
        salt[i] = digits[(unsigned char)salt[i] % (sizeof digits - 1)];
    }
    return run_bcrypt(hasher, password, setting, out_hash);
}

bool password_can_verify(const struct password_hasher *hasher, const char *hash) {
    return hasher->crypt != NULL && strlen(hash) == PASSWORD_HASH_SIZE - 1 && strncmp(hash, "$2", 2) == 0 &&
           hash[3] == '$' && strtol(hash + 4, NULL, 10) <= MAX(choose_cost(hasher), COST_ALWAYS_VERIFIED);
}

bool password_verify(const struct password_hasher *hasher, const char *password, const char *hash) {
    char computed[PASSWORD_HASH_SIZE];
    return password_can_verify(hasher, hash) && run_bcrypt(hasher, password, hash, computed) &&
           gnutls_memcmp(computed, hash, PASSWORD_HASH_SIZE) == 0;
}

bool password_is_current(const struct password_hasher *hasher, const char *password, const char *hash) {
    return password_can_verify(hasher, hash) && strtol(hash + 4, NULL, 10) == choose_cost(hasher) &&
           password_verify(hasher, password, hash);
}
