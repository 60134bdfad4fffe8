/* Explains why libcurl could not set up TLS. */
#ifndef RAFTCLIENT_TLS_FAILURE_H
#define RAFTCLIENT_TLS_FAILURE_H

#include "api/client/exchange.h"

/* Sets `distrust` and `why` of an exchange that libcurl has ended with `code` and the text `error`. */
void tls_failure_explain(const struct exchange_setting *setting, CURLcode code, const char *error,
                         struct exchange_answer *answer);

/* Returns true if the client's own files are unusable, so that no node would do better. */
static inline bool tls_failure_is_local(enum exchange_distrust distrust) {
    return distrust == EXCHANGE_OWN_FILES || distrust == EXCHANGE_OWN_AUTHORITIES;
}

#endif
