#include "server/access/tls.h"

#include "server/base/fail.h"
#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/json/json.h"
#include "server/raft/raft.h"

#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { DAY_S = 24 * 60 * 60, SERIAL_BYTES_MAX = 128, TLS_COPIES_PATH_SIZE = 32 };

/* In-memory copies of the files of --tls-cert, --tls-key and --tls-ca. libcurl takes only paths, and reads the files for
 * each new connection. The originals are not safe for that: their disk may stall, and they do not match while one of them
 * is being replaced. */
struct tls_copies {
    int descriptors[FILE_WATCH_FILES]; /* Owned; -1: there is no copy. */
    char paths[FILE_WATCH_FILES][TLS_COPIES_PATH_SIZE];
};

/* The contents of the files at one time. */
struct identity {
    struct identity *next; /* Owned; the identity that this one has replaced. */
    uint64_t replaced_ms;
    gnutls_pcert_st chain[TLS_CHAIN_MAX];
    unsigned chain_count;
    gnutls_privkey_t key;
    gnutls_x509_trust_list_t trusted; /* NULL: there is no authority. */
    gnutls_x509_crt_t *authorities;   /* The array is owned; the certificates belong to `trusted`. */
    unsigned authority_count;
    gnutls_x509_crl_t *crls; /* Owned. */
    unsigned crl_count;
    int64_t expires_s;
    uint64_t node_id;       /* The result of tls_node; 0: none. */
    bool must_report_curve; /* An authority has explicit curve parameters, and that has not been logged yet. */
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
    uint64_t plain;          /* The number of connections without TLS. */
    uint64_t reported_plain; /* The value of `plain` at the last report. */
    uint64_t told_ms;        /* Time of the last report. */
    char last_plain[NI_MAXHOST];
};

/* -- Copies -- */

static void tls_copies_open(struct tls_copies *copies) {
    for (size_t i = 0; i < FILE_WATCH_FILES; i++) {
        copies->descriptors[i] = memfd_create("raftd-tls", MFD_CLOEXEC);
        snprintf(copies->paths[i], sizeof copies->paths[i], "/proc/self/fd/%d", copies->descriptors[i]);
        if (copies->descriptors[i] >= 0 && access(copies->paths[i], R_OK) != 0) {
            close(copies->descriptors[i]);
            copies->descriptors[i] = -1;
        }
    }
}

static void tls_copies_close(struct tls_copies *copies) {
    for (size_t i = 0; i < FILE_WATCH_FILES; i++) {
        if (copies->descriptors[i] >= 0) {
            close(copies->descriptors[i]);
        }
    }
}

static void tls_copies_put(struct tls_copies *copies, const struct file_watch_files *files) {
    for (size_t i = 0; i < FILE_WATCH_FILES; i++) {
        const struct file_watch_file *file = &files->files[i];
        int descriptor = copies->descriptors[i];
        if (descriptor >= 0 &&
            (ftruncate(descriptor, 0) != 0 || pwrite(descriptor, file->bytes, file->size, 0) != (ssize_t)file->size)) {
            fatal_message_print("raftd: out of memory (a copy of a certificate)\n");
            abort();
        }
    }
}

/* Returns the path of copy number `at`. Returns `path` if that is NULL or there is no copy, as without /proc. */
static const char *tls_copies_path(const struct tls_copies *copies, size_t at, const char *path) {
    return path == NULL || copies->descriptors[at] < 0 ? path : copies->paths[at];
}

/* -- Reading -- */

/* Returns the number after raftd://node/ in the certificate's names, or 0 if there is none or several. */
uint64_t tls_node(gnutls_x509_crt_t certificate) {
    static const char prefix[] = "raftd://node/";
    uint64_t id = 0;
    char name[64];
    for (unsigned i = 0;; i++) {
        size_t size = sizeof name;
        int type = gnutls_x509_crt_get_subject_alt_name(certificate, i, name, &size, NULL);
        if (type == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE) {
            return id;
        }
        if (type != GNUTLS_SAN_URI || size <= sizeof prefix - 1 || memcmp(name, prefix, sizeof prefix - 1) != 0) {
            continue;
        }
        uint64_t found = 0;
        const char *digits = name + sizeof prefix - 1;
        struct json_span number = {digits, strnlen(digits, size - (sizeof prefix - 1))};
        if (id != 0 || !json_number_uint64(number, RAFT_NUMBER_MAX, &found) || found == 0) {
            return 0;
        }
        id = found;
    }
}

/* Returns true if a key or certificate in `pem` spells out its curve. GnuTLS reports that only as an error in parsing. */
static bool has_explicit_curve(const gnutls_datum_t *pem) {
    /* The object identifier 1.2.840.10045.1.1 (prime-field) in DER. A named curve has no field type. */
    static const unsigned char prime_field[] = {0x06, 0x07, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x01, 0x01};
    bool is_found = false;
    for (char *at = (char *)pem->data; !is_found && (at = strstr(at, "-----BEGIN ")) != NULL; at++) {
        const gnutls_datum_t rest = {(unsigned char *)at, pem->size - (unsigned)(at - (char *)pem->data)};
        gnutls_datum_t der;
        if (gnutls_pem_base64_decode2(NULL, &rest, &der) >= 0) {
            is_found = memmem(der.data, der.size, prime_field, sizeof prime_field) != NULL;
            explicit_bzero(der.data, der.size);
            gnutls_free(der.data);
        }
    }
    return is_found;
}

static const char *explain_import(int error) {
    if (error == GNUTLS_E_NO_CERTIFICATE_FOUND) {
        return "it must be PEM, saved as UTF-8";
    }
    return error == GNUTLS_E_X509_UNKNOWN_SAN ? TLS_EMPTY_SAN : gnutls_strerror(error);
}

static bool take_chain(struct identity *identity, const gnutls_datum_t *pem, const struct tls_files *files,
                       struct tls_message *out_message) {
    const char *path = files->certificate;
    gnutls_x509_crt_t *list = NULL;
    unsigned count = 0;
    /* GnuTLS would take a request for a certificate. libcurl gets a copy of these bytes. */
    for (char *at = (char *)pem->data; (at = strstr(at, "-----BEGIN CERTIFICATE REQUEST")) != NULL;) {
        *at = ' ';
    }
    unsigned flags = files->by_host ? 0 : GNUTLS_X509_CRT_LIST_FAIL_IF_UNSORTED;
    int error = gnutls_x509_crt_list_import2(&list, &count, pem, GNUTLS_X509_FMT_PEM, flags);
    if (error < 0) {
        return fail(out_message, "%s holds no certificate that can be used: %s", path, explain_import(error));
    }
    identity->expires_s = INT64_MAX; /* The chain expires with the first of its certificates. */
    identity->node_id = tls_node(list[0]);
    bool good = count <= TLS_CHAIN_MAX || fail(out_message, "%s holds more than %d certificates", path, TLS_CHAIN_MAX);
    for (unsigned i = 0; i < count && good; i++) {
        error = gnutls_pcert_import_x509(&identity->chain[i], list[i], 0);
        good = error >= 0 ||
               fail(out_message, "%s: %s", path, has_explicit_curve(pem) ? TLS_EXPLICIT_CURVE : gnutls_strerror(error));
        identity->chain_count += good ? 1 : 0;
    }
    for (unsigned i = 0; i < count; i++) {
        int64_t expires_s = gnutls_x509_crt_get_expiration_time(list[i]);
        identity->expires_s = expires_s < identity->expires_s ? expires_s : identity->expires_s;
        gnutls_x509_crt_deinit(list[i]);
    }
    gnutls_free(list);
    if (good && files->by_host) { /* etcd ignores the key usage, and GnuTLS would not sign with some. */
        gnutls_pubkey_set_key_usage(identity->chain[0].pubkey, 0);
    }
    return good;
}

/* The key must be the one of the first certificate. */
static bool take_key(struct identity *identity, const gnutls_datum_t *pem, const struct tls_files *files,
                     struct tls_message *out_message) {
    gnutls_pubkey_t public = NULL;
    unsigned char ids[2][64];
    size_t sizes[2] = {sizeof ids[0], sizeof ids[1]};
    int error = gnutls_privkey_init(&identity->key);
    error = error < 0 ? error : gnutls_privkey_import_x509_raw(identity->key, pem, GNUTLS_X509_FMT_PEM, NULL, 0);
    if (error < 0 && has_explicit_curve(pem)) {
        return fail(out_message, "%s: " TLS_EXPLICIT_CURVE, files->key);
    }
    if (error < 0) {
        return fail(
            out_message,
            "%s holds no key that can be used: %s It must be unencrypted PEM in UTF-8, whose BEGIN line names its true format",
            files->key, gnutls_strerror(error));
    }
    error = gnutls_pubkey_init(&public);
    error = error < 0 ? error : gnutls_pubkey_import_privkey(public, identity->key, 0, 0);
    error = error < 0 ? error : gnutls_pubkey_get_key_id(public, GNUTLS_KEYID_USE_SHA256, ids[0], &sizes[0]);
    gnutls_pubkey_t certified = identity->chain[0].pubkey;
    error = error < 0 ? error : gnutls_pubkey_get_key_id(certified, GNUTLS_KEYID_USE_SHA256, ids[1], &sizes[1]);
    if (public != NULL) {
        gnutls_pubkey_deinit(public);
    }
    if (error < 0) {
        return fail(out_message, "%s: %s", files->key, gnutls_strerror(error));
    }
    return (sizes[0] == sizes[1] && memcmp(ids[0], ids[1], sizes[0]) == 0) ||
           fail(out_message, "the key in %s does not belong to the first certificate in %s", files->key,
                files->certificate);
}

/* Returns when the authority that issued the end of the chain expires, or INT64_MAX if it is not in the file. During a
 * renewal, two authorities have that name, and the later expiry counts. */
static int64_t authority_expires_s(const struct identity *identity) {
    gnutls_x509_crt_t last = NULL;
    gnutls_x509_crt_t *list = identity->authorities;
    int64_t latest_s = -1;
    if (gnutls_pcert_export_x509((gnutls_pcert_st *)&identity->chain[identity->chain_count - 1], &last) < 0) {
        return INT64_MAX;
    }
    for (unsigned i = 0; i < identity->authority_count; i++) {
        int64_t expires_s = gnutls_x509_crt_get_expiration_time(list[i]);
        latest_s = gnutls_x509_crt_check_issuer(last, list[i]) != 0 && expires_s > latest_s ? expires_s : latest_s;
    }
    gnutls_x509_crt_deinit(last);
    return latest_s < 0 ? INT64_MAX : latest_s;
}

static bool take_authority(struct identity *identity, const gnutls_datum_t *pem, const char *path,
                           struct tls_message *out_message) {
    int error = gnutls_x509_trust_list_init(&identity->trusted, 0);
    if (error >= 0) {
        error =
            gnutls_x509_crt_list_import2(&identity->authorities, &identity->authority_count, pem, GNUTLS_X509_FMT_PEM, 0);
    }
    if (error < 0) {
        return fail(out_message, "%s holds no CA certificate: %s", path, explain_import(error));
    }
    identity->must_report_curve = has_explicit_curve(pem); /* No error, because the file may have other authorities. */
    int64_t expires_s = authority_expires_s(identity);
    identity->expires_s = expires_s < identity->expires_s ? expires_s : identity->expires_s;
    return gnutls_x509_trust_list_add_cas(identity->trusted, identity->authorities, identity->authority_count, 0) > 0 ||
           fail(out_message, "%s holds no CA certificate", path);
}

static bool read_crls(struct identity *identity, const gnutls_datum_t *bytes, const char *path,
                      struct tls_message *out_message) {
    bool is_pem = memmem(bytes->data, bytes->size, "-----BEGIN", strlen("-----BEGIN")) != NULL;
    int error = gnutls_x509_crl_list_import2(&identity->crls, &identity->crl_count, bytes,
                                             is_pem ? GNUTLS_X509_FMT_PEM : GNUTLS_X509_FMT_DER, 0);
    identity->crl_count = error < 0 ? 0 : identity->crl_count;
    return error >= 0 || fail(out_message, "%s holds no list of revoked certificates: %s It must be DER, or PEM in UTF-8",
                              path, gnutls_strerror(error));
}

/* Checks that the certificate names this node. With another node's certificate, this one would seem healthy, but the others
 * would reject all its requests. */
static bool names_owner(const struct identity *identity, const struct tls *tls, struct tls_message *out_message) {
    uint64_t id = tls->owner.id;
    const char *path = tls->files.certificate;
    if (tls->files.authority == NULL || tls->files.by_host || identity->node_id == id ||
        (identity->node_id == 0 && tls->owner.alone)) {
        return true;
    }
    if (identity->node_id == 0) {
        return fail(out_message,
                    "the certificate in %s names no node, so other nodes refuse it: it needs the SAN "
                    "URI:raftd://node/%" PRIu64,
                    path, id);
    }
    return fail(out_message, "the certificate in %s names node %" PRIu64 ", not node %" PRIu64, path, identity->node_id,
                id);
}

static void identity_free(struct identity *identity) {
    if (identity == NULL) {
        return;
    }
    identity_free(identity->next);
    for (unsigned i = 0; i < identity->chain_count; i++) {
        gnutls_pcert_deinit(&identity->chain[i]);
    }
    if (identity->key != NULL) {
        gnutls_privkey_deinit(identity->key);
    }
    if (identity->trusted != NULL) {
        gnutls_x509_trust_list_deinit(identity->trusted, 1);
    }
    for (unsigned i = 0; i < identity->crl_count; i++) {
        gnutls_x509_crl_deinit(identity->crls[i]);
    }
    gnutls_free(identity->crls);
    gnutls_free(identity->authorities);
    free(identity);
}

static gnutls_datum_t datum_of(const struct file_watch_file *file) {
    return (gnutls_datum_t){.data = (unsigned char *)file->bytes, .size = (unsigned)file->size};
}

static struct identity *read_identity(struct tls *tls, const struct file_watch_files *read,
                                      struct tls_message *out_message) {
    const struct tls_files *files = &tls->files;
    if (read->why[0] != '\0') {
        fail(out_message, "%s", read->why);
        return NULL;
    }
    struct identity *identity = memory_zalloc(sizeof *identity);
    const gnutls_datum_t certificate = datum_of(&read->files[0]);
    const gnutls_datum_t key = datum_of(&read->files[1]);
    const gnutls_datum_t authority = datum_of(&read->files[2]);
    const gnutls_datum_t crl = datum_of(&read->files[3]);
    if (take_chain(identity, &certificate, files, out_message) && take_key(identity, &key, files, out_message) &&
        (files->authority == NULL || take_authority(identity, &authority, files->authority, out_message)) &&
        (files->crl == NULL || read_crls(identity, &crl, files->crl, out_message)) &&
        names_owner(identity, tls, out_message)) {
        return identity;
    }
    identity_free(identity);
    return NULL;
}

/* -- Life -- */

struct tls *tls_open(const struct tls_files *files, const struct tls_owner *owner, struct tls_message *out_message) {
    struct tls *tls = memory_zalloc(sizeof *tls);
    tls->files = *files;
    tls->owner = *owner;
    const char *const paths[] = {files->certificate, files->key, files->authority, files->crl};
    tls->watch = file_watch_open(paths, sizeof paths / sizeof paths[0]);
    struct file_watch_files read;
    file_watch_take(tls->watch, &read);
    tls->identity = read_identity(tls, &read, out_message);
    if (tls->identity != NULL) {
        tls_copies_open(&tls->copies);
        tls_copies_put(&tls->copies, &read);
        tls->copied = (struct tls_files){.certificate = tls_copies_path(&tls->copies, 0, files->certificate),
                                         .key = tls_copies_path(&tls->copies, 1, files->key),
                                         .authority = tls_copies_path(&tls->copies, 2, files->authority),
                                         .by_host = files->by_host,
                                         .source = tls};
    }
    file_watch_clear(&read);
    if (tls->identity == NULL) {
        file_watch_close(tls->watch);
        free(tls);
        return NULL;
    }
    return tls;
}

void tls_close(struct tls *tls) {
    if (tls != NULL) {
        file_watch_close(tls->watch);
        tls_copies_close(&tls->copies);
        identity_free(tls->identity);
        free(tls);
    }
}

const struct tls_files *tls_files(const struct tls *tls) {
    return &tls->copied;
}

int64_t tls_expires_s(const struct tls *tls) {
    return tls->identity->expires_s;
}

struct file_watch *tls_watch(struct tls *tls) {
    return tls->watch;
}

static enum refreshed read_again(struct tls *tls, uint64_t now_ms, const struct diagnostics *diagnostics) {
    struct file_watch_files read;
    if (!file_watch_take(tls->watch, &read)) {
        return REFRESHED_NOTHING;
    }
    struct tls_message message;
    struct identity *identity = read_identity(tls, &read, &message);
    if (identity != NULL) {
        tls_copies_put(&tls->copies, &read);
    }
    file_watch_clear(&read);
    if (identity == NULL) {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tls", "%s; this node keeps its old certificates",
                          message.text);
        return REFRESHED_IN_VAIN;
    }
    identity->next = tls->identity;
    identity->next->replaced_ms = now_ms;
    tls->identity = identity;
    tls->warned_s = 0;
    diagnostics_write(diagnostics, DIAGNOSTICS_INFO, "tls", "certificates read again from %s", tls->files.certificate);
    return REFRESHED;
}

static void warn_of_end(struct tls *tls, int64_t wall_s, const struct diagnostics *diagnostics) {
    int64_t left_s = tls->identity->expires_s - wall_s;
    bool only_now = left_s < 0 && tls->warned_s <= tls->identity->expires_s; /* It has expired since the last warning. */
    bool lately = tls->warned_s != 0 && wall_s < tls->warned_s + DAY_S;
    if (left_s >= (int64_t)TLS_WARN_DAYS * DAY_S || (lately && !only_now)) {
        return;
    }
    tls->warned_s = wall_s;
    if (left_s < 0) {
        diagnostics_write(diagnostics, DIAGNOSTICS_ERROR, "tls", "the certificate in %s, or its authority's, has expired",
                          tls->files.certificate);
    } else {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tls",
                          "the certificate in %s, or its authority's, expires in %d days", tls->files.certificate,
                          (int)(left_s / DAY_S));
    }
}

static void report_curve(struct tls *tls, const struct diagnostics *diagnostics) {
    if (tls->identity->must_report_curve) {
        tls->identity->must_report_curve = false;
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tls", "an authority in %s cannot be used: " TLS_EXPLICIT_CURVE,
                          tls->files.authority);
    }
}

enum refreshed tls_refresh(struct tls *tls, uint64_t now_ms, int64_t wall_s, const struct diagnostics *diagnostics) {
    enum refreshed refreshed = read_again(tls, now_ms, diagnostics);
    struct identity *newest = tls->identity;
    if (newest->next != NULL && now_ms >= newest->next->replaced_ms + TLS_RETIRED_MS) {
        identity_free(newest->next); /* Also frees all older identities. */
        newest->next = NULL;
    }
    warn_of_end(tls, wall_s, diagnostics);
    report_curve(tls, diagnostics);
    return refreshed;
}

/* -- Optional TLS -- */

void tls_make_optional(struct tls *tls) {
    tls->optional = true;
}

bool tls_is_optional(const struct tls *tls) {
    return tls != NULL && tls->optional;
}

void tls_count_plain(struct tls *tls, const struct sockaddr_storage *address, socklen_t size) {
    tls->plain++;
    if (getnameinfo((const struct sockaddr *)address, size, tls->last_plain, sizeof tls->last_plain, NULL, 0,
                    NI_NUMERICHOST) != 0) {
        snprintf(tls->last_plain, sizeof tls->last_plain, "an unknown address");
    }
}

uint64_t tls_plain(const struct tls *tls) {
    return tls->plain;
}

void tls_remind(struct tls *tls, uint64_t now_ms, const struct diagnostics *diagnostics) {
    if (!tls->optional || (tls->told_ms != 0 && now_ms < tls->told_ms + TLS_REMIND_MS)) {
        return;
    }
    uint64_t count = tls->plain - tls->reported_plain;
    if (tls->told_ms == 0) {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tls",
                          "--tls-optional: this node also serves clients and nodes that do not use TLS");
    } else if (count == 0) {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tls",
                          "--tls-optional: in the last minute every new connection used TLS");
    } else {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tls",
                          "--tls-optional: %" PRIu64 " new connections in the last minute did not use TLS; the last came "
                          "from %s",
                          count, tls->last_plain);
    }
    tls->reported_plain = tls->plain;
    tls->told_ms = now_ms;
}

/* -- Handshakes -- */

void tls_set_policy(struct tls *tls, struct tls_policy *policy) {
    tls->policy = policy;
}

struct tls_policy *tls_policy(const struct tls *tls) {
    return tls->policy;
}

bool tls_has_rsa_key(const struct tls *tls) {
    return gnutls_privkey_get_pk_algorithm(tls->identity->key, NULL) == GNUTLS_PK_RSA;
}

/* RSA's time grows with the cube of the key's size. The short keys of elliptic curves count as almost free. */
uint64_t tls_signature_us(const struct tls *tls) {
    unsigned bits = 0;
    (void)gnutls_privkey_get_pk_algorithm(tls->identity->key, &bits);
    return (uint64_t)bits * bits * bits / 25000000; /* 2.7 ms for 4,096 bits. */
}

/* libmicrohttpd takes the session's user pointer. That of the session cache is free, because there is no cache. */
void tls_attach(struct tls_handshake *handshake, gnutls_session_t session) {
    gnutls_db_set_ptr(session, handshake);
}

struct tls_handshake *tls_handshake_of_session(gnutls_session_t session) {
    return gnutls_db_get_ptr(session);
}

struct tls *tls_of_session(gnutls_session_t session) {
    const struct tls_handshake *handshake = tls_handshake_of_session(session);
    return handshake != NULL ? handshake->tls : NULL;
}

int tls_retrieve(gnutls_session_t session, const struct gnutls_cert_retr_st *info, gnutls_pcert_st **out_certificates,
                 unsigned *out_count, gnutls_ocsp_data_st **out_ocsp, unsigned *out_ocsp_count, gnutls_privkey_t *out_key,
                 unsigned *out_flags) {
    (void)info;
    const struct tls *tls = tls_of_session(session);
    if (tls == NULL) {
        return -1;
    }
    if (tls->identity->trusted != NULL) {
        gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
    }
    *out_certificates = tls->identity->chain;
    *out_count = tls->identity->chain_count;
    *out_ocsp = NULL;
    *out_ocsp_count = 0;
    *out_key = tls->identity->key;
    *out_flags = 0; /* GnuTLS must not free the certificates or the key. */
    return 0;
}

static bool lists_serial(gnutls_x509_crl_t crl, gnutls_x509_crt_t certificate) {
    unsigned char serial[SERIAL_BYTES_MAX];
    size_t serial_size = sizeof serial;
    bool listed = false;
    gnutls_x509_crl_iter_t iterator = NULL;
    int error = gnutls_x509_crt_get_serial(certificate, serial, &serial_size);
    while (error >= 0 && !listed) {
        unsigned char entry[SERIAL_BYTES_MAX];
        size_t size = sizeof entry;
        error = gnutls_x509_crl_iter_crt_serial(crl, &iterator, entry, &size, NULL);
        listed = error >= 0 && size == serial_size && memcmp(entry, serial, size) == 0;
    }
    gnutls_x509_crl_iter_deinit(iterator);
    return listed || error != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE;
}

/* etcd reads one list, and ignores its issuer. Further lists apply only to the certificates of their issuers. */
bool tls_is_revoked(const struct tls *tls, const gnutls_x509_crt_t *chain, unsigned count) {
    const struct identity *identity = tls->identity;
    for (unsigned i = 0; i < count && identity->crl_count > 0; i++) {
        if (lists_serial(identity->crls[0], chain[i]) ||
            gnutls_x509_crt_check_revocation(chain[i], identity->crls + 1, identity->crl_count - 1) != 0) {
            return true;
        }
    }
    return false;
}

static unsigned check_purpose(const gnutls_x509_crt_t *list, unsigned count, const char *purpose) {
    for (unsigned i = 0; i < count; i++) {
        if (gnutls_x509_crt_check_key_purpose(list[i], purpose, 0) == 0) {
            return GNUTLS_CERT_PURPOSE_MISMATCH;
        }
    }
    return 0;
}

/* Verifies a sorted path against one authority. Unlike etcd, GnuTLS ignores the authority's purpose, and lets a self-signed
 * certificate without basic constraints issue others. */
static unsigned verify_path(const gnutls_x509_crt_t *path, unsigned length, gnutls_x509_crt_t authority,
                            const char *purpose) {
    unsigned status = 0;
    if (gnutls_x509_crt_list_verify(path, length, &authority, 1, NULL, 0, 0, &status) < 0) {
        return GNUTLS_CERT_INVALID;
    }
    bool may_issue = gnutls_x509_crt_get_version(authority) < 3 || gnutls_x509_crt_get_ca_status(authority, NULL) > 0;
    if (!may_issue && !gnutls_x509_crt_equals(path[0], authority)) {
        status |= GNUTLS_CERT_SIGNER_NOT_CA;
    }
    return status | check_purpose(path, length, purpose) | check_purpose(&authority, 1, purpose);
}

/* Returns another certificate of the chain that has the name of the issuer of `certificate`, or NULL. */
static gnutls_x509_crt_t find_issuer(gnutls_x509_crt_t certificate, const gnutls_x509_crt_t *chain, unsigned count) {
    for (unsigned i = 1; i < count; i++) {
        if (chain[i] != certificate && gnutls_x509_crt_check_issuer(certificate, chain[i]) != 0) {
            return chain[i];
        }
    }
    return NULL;
}

/* As etcd does, it ignores certificates that are not on the path, and tries every authority that has the issuer's name. */
unsigned tls_verify_by_host(const struct tls *tls, const gnutls_x509_crt_t *chain, unsigned count, const char *purpose) {
    const struct identity *identity = tls->identity;
    if (identity->trusted == NULL) {
        return check_purpose(chain, count, purpose);
    }
    unsigned status = GNUTLS_CERT_SIGNER_NOT_FOUND;
    gnutls_x509_crt_t path[TLS_CHAIN_MAX];
    gnutls_x509_crt_t last = chain[0];
    for (unsigned length = 1; length <= count && last != NULL && status != 0; length++) {
        path[length - 1] = last;
        for (unsigned i = 0; i < identity->authority_count && status != 0; i++) {
            gnutls_x509_crt_t authority = identity->authorities[i];
            if (gnutls_x509_crt_check_issuer(last, authority) != 0 || gnutls_x509_crt_equals(last, authority)) {
                status = verify_path(path, length, authority, purpose);
            }
        }
        last = find_issuer(last, chain, count);
    }
    return status;
}

const char *tls_explain_status(unsigned status) {
    static const struct {
        unsigned status;
        const char *why;
    } reasons[] = {
        {GNUTLS_CERT_EXPIRED, "the certificate, or its authority's, has expired"},
        {GNUTLS_CERT_NOT_ACTIVATED, "the certificate, or its authority's, is not valid yet"},
        {GNUTLS_CERT_INSECURE_ALGORITHM,
         "the certificate is signed with an insecure algorithm, such as SHA-1, or a key is too short"},
        {GNUTLS_CERT_SIGNATURE_FAILURE,
         "the certificate is not signed by the authority of that name; with two, it needs an authorityKeyIdentifier"},
        {GNUTLS_CERT_SIGNER_NOT_CA, "the certificate's issuer may not issue it: basicConstraints lacks CA:TRUE"},
        {GNUTLS_CERT_SIGNER_CONSTRAINTS_FAILURE,
         "the certificate's issuer may not issue it: see its keyUsage, pathlen and nameConstraints"},
        {GNUTLS_CERT_UNKNOWN_CRIT_EXTENSIONS, "the certificate has an unknown critical extension"},
    };
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if ((status & reasons[i].status) != 0) {
            return reasons[i].why;
        }
    }
    return NULL;
}

/* Returns NULL if the chain is valid for a client, and otherwise the reason. */
static const char *verify_client_chain(const struct tls *tls, gnutls_x509_crt_t *list, unsigned count) {
    unsigned status = 0;
    gnutls_typed_vdata_st purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID, .data = (unsigned char *)GNUTLS_KP_TLS_WWW_CLIENT};
    if (tls->files.by_host) {
        status = tls_verify_by_host(tls, list, count, GNUTLS_KP_TLS_WWW_CLIENT);
    } else if (gnutls_x509_trust_list_verify_crt2(tls->identity->trusted, list, count, &purpose, 1, 0, &status, NULL) < 0) {
        status |= GNUTLS_CERT_INVALID;
    }
    const char *unknown = tls->files.by_host
                              ? "the certificate is not signed by an authority in this port's trusted-ca-file"
                              : "the certificate is not signed by an authority in --tls-ca";
    if ((status & GNUTLS_CERT_SIGNER_NOT_FOUND) != 0) {
        return unknown;
    }
    if (tls_is_revoked(tls, list, count)) {
        return "the certificate is revoked";
    }
    const char *why = tls_explain_status(status);
    if (why == NULL && (status & GNUTLS_CERT_PURPOSE_MISMATCH) != 0) {
        return "the certificate is not for clients: extendedKeyUsage lacks clientAuth";
    }
    return why != NULL || status == 0 ? why : unknown;
}

gnutls_x509_crt_t tls_client(const struct tls *tls, gnutls_session_t session, const char **out_why) {
    unsigned count = 0;
    const gnutls_datum_t *bytes = gnutls_certificate_get_peers(session, &count);
    if (tls->identity->trusted == NULL) {
        *out_why = tls->files.by_host ? "this node requests no certificate, because it has no --trusted-ca-file"
                                      : "this node requests no certificate, because it has no --tls-ca";
        return NULL;
    }
    if (bytes == NULL || count == 0) {
        *out_why = "no certificate was presented";
        return NULL;
    }
    gnutls_x509_crt_t list[TLS_CHAIN_MAX] = {NULL};
    unsigned read = 0;
    for (; read < count && read < TLS_CHAIN_MAX && gnutls_x509_crt_init(&list[read]) >= 0; read++) {
        if (gnutls_x509_crt_import(list[read], &bytes[read], GNUTLS_X509_FMT_DER) < 0) {
            gnutls_x509_crt_deinit(list[read]);
            break;
        }
    }
    *out_why = read == count           ? verify_client_chain(tls, list, count)
               : read == TLS_CHAIN_MAX ? "the certificate's chain is too long"
                                       : "the certificate cannot be read";
    for (unsigned i = 1; i < read; i++) {
        gnutls_x509_crt_deinit(list[i]);
    }
    return read > 0 ? list[0] : NULL;
}
