/* The state that tls.c and tls_session.c share. */
#ifndef RAFTD_TLS_STATE_H
#define RAFTD_TLS_STATE_H

#include "server/access/tls.h"
#include "server/access/tls_copies.h"

#include <netdb.h>

/* The contents of the files at one time. */
struct identity {
    struct identity *next; /* Owned; the identity that this one has replaced. */
    uint64_t replaced_ms;
    gnutls_pcert_st chain[TLS_CHAIN_MAX];
    unsigned chain_count;
    gnutls_privkey_t key;
    gnutls_x509_trust_list_t trusted; /* NULL: there is no authority. */
    gnutls_x509_crl_t *crls;          /* Owned. */
    unsigned crl_count;
    int64_t expires_s;
    uint64_t node_id; /* The result of tls_node; 0: none. */
};

struct tls {
    struct tls_files files;
    struct tls_owner owner;
    struct file_watch *watch;  /* Owned; watches `files`. */
    struct tls_copies copies;  /* Copies of the files from which `identity` was read. */
    struct tls_files copied;   /* The paths of the copies. */
    struct identity *identity; /* Owned. */
    struct tls_policy *policy; /* Borrowed; may be NULL. */
    int64_t warned_s;          /* Time of the last warning that the certificate expires. */
    bool optional;
    uint64_t plain;      /* The number of connections without TLS. */
    uint64_t told_plain; /* The value of `plain` at the last report. */
    uint64_t told_ms;    /* Time of the last report. */
    char last_plain[NI_MAXHOST];
};

#endif
