#include "server/subcommands/local_node.h"

#include "server/base/authorities.h"
#include "server/base/command_line.h"
#include "server/base/expired.h"
#include "server/base/fail.h"
#include "server/base/min_max.h"
#include "server/common/bundle_record.h"
#include "server/options/option_value.h"
#include "storage/directory.h"
#include "storage/file.h"

#include <curl/curl.h>
#include <fcntl.h>
#include <gnutls/x509.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Converts a listen address to a URL. A wildcard address becomes loopback. [::] becomes localhost, because it includes IPv4
 * and containers often lack even the IPv6 loopback address. */
static bool listen_to_url(const char *listen, bool tls, char out[LOCAL_NODE_URL_SIZE]) {
    struct options_address address;
    if (!option_value_address(listen, &address)) {
        return false;
    }
    bool ipv6 = strchr(address.host, ':') != NULL;
    const char *host = address.host;
    if (option_value_wildcard(address.host)) {
        host = ipv6 ? "localhost" : "127.0.0.1";
        ipv6 = false;
    }
    const char *scheme = tls ? "https" : "http";
    snprintf(out, LOCAL_NODE_URL_SIZE, ipv6 ? "%s://[%s]:%u" : "%s://%s:%u", scheme, host, address.port);
    return true;
}

/* Formats the path of the directory's lock file, which stores the URL: it always exists, and its content has no other
 * use. */
static bool format_lock_path(const char *data_dir, char out[PATH_MAX]) {
    int size = snprintf(out, PATH_MAX, "%s/" DIRECTORY_LOCK, data_dir);
    return size > 0 && size < PATH_MAX;
}

static bool format_url(const char *host, uint16_t port, bool tls, char out[LOCAL_NODE_URL_SIZE]) {
    char address[OPTIONS_HOST_SIZE + 8];
    snprintf(address, sizeof address, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
    return listen_to_url(address, tls, out);
}

static void record_text(const char *data_dir, const char *text) {
    char path[PATH_MAX];
    int file = format_lock_path(data_dir, path) ? open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW) : -1;
    size_t size = strlen(text);
    /* If this fails, as on a full disk, subcommands fall back to RAFTD_LISTEN. */
    if (file >= 0) {
        bool written = ftruncate(file, 0) == 0 && write(file, text, size) == (ssize_t)size;
        (void)(written || ftruncate(file, 0) == 0);
        close(file);
    }
}

void local_node_record_url(const struct options *options) {
    char url[LOCAL_NODE_URL_SIZE];
    if (format_url(options->listen.host, options->listen.port, options->tls_cert != NULL, url)) {
        record_text(options->data_dir, url);
    }
}

void local_node_record_listeners(const char *data_dir, const struct listener *client, const struct listener *metrics) {
    char url[LOCAL_NODE_URL_SIZE], probe_url[LOCAL_NODE_URL_SIZE], text[2 * LOCAL_NODE_URL_SIZE];
    const struct listener *probes = client->tls && metrics != NULL && !metrics->tls ? metrics : client;
    if (format_url(client->host, client->port, client->tls, url) &&
        format_url(probes->host, probes->port, probes->tls, probe_url)) {
        snprintf(text, sizeof text, "%s\n%s", url, probe_url);
        record_text(data_dir, text);
    }
}

/* The record is a modification time in the future. Unlike a write, that works on a full disk. It is the time of the lock
 * file, or of the directory while a restore checks its backup and has not created that file yet. */
enum { PROGRESS_VALID_S = 30 };

void local_node_record_progress(const char *data_dir) {
    char path[PATH_MAX];
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = time(NULL) + PROGRESS_VALID_S}};
    if (format_lock_path(data_dir, path) && utimensat(AT_FDCWD, path, times, AT_SYMLINK_NOFOLLOW) != 0) {
        (void)utimensat(AT_FDCWD, data_dir, times, 0);
    }
}

bool local_node_is_starting(const char *data_dir) {
    char path[PATH_MAX];
    struct stat record;
    if (data_dir == NULL || !format_lock_path(data_dir, path)) {
        return false;
    }
    int file = open(path, O_RDONLY | O_CLOEXEC);
    /* An ordinary write may be stamped a little ahead of time(), and the clock may have been set back. If the lock is free,
     * the start has failed. The next start waits until it is closed here. */
    bool is_starting = stat(file >= 0 ? path : data_dir, &record) == 0 && record.st_mtime > time(NULL) + 1 &&
                       record.st_mtime <= time(NULL) + PROGRESS_VALID_S &&
                       (file < 0 || flock(file, LOCK_SH | LOCK_NB) != 0);
    file_close(file);
    return is_starting;
}

/* The file has the node's URL, and may have that of the probes on a second line. */
static bool read_recorded_urls(const char *data_dir, struct local_node *local) {
    char path[PATH_MAX], text[2 * LOCAL_NODE_URL_SIZE];
    int file = format_lock_path(data_dir, path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t size = file >= 0 ? read(file, text, sizeof text - 1) : 0;
    file_close(file);
    text[size > 0 ? size : 0] = '\0';
    size_t url_size = strcspn(text, "\n");
    const char *probe_url = text[url_size] != '\0' ? text + url_size + 1 : text;
    return members_url_read(text, url_size, local->base) &&
           members_url_read(probe_url, strlen(probe_url), local->probe_base);
}

static bool has_port_zero(const char *listen) {
    struct options_address address;
    return option_value_host_port(listen, 0, &address) && address.port == 0;
}

bool local_node_read(const char *name, const char *url, const char *const *environment, struct local_node *out_local,
                     struct options_message *out_message) {
    const char *listen = command_line_setting(environment, "RAFTD_LISTEN", COMMAND_LINE_WORD);
    const char *data_dir = command_line_setting(environment, "RAFTD_DATA_DIR", COMMAND_LINE_PATH);
    *out_local = (struct local_node){.own = url == NULL,
                                     .tls_ca = command_line_setting(environment, "RAFTD_TLS_CA", COMMAND_LINE_PATH),
                                     .tls_cert = command_line_setting(environment, "RAFTD_TLS_CERT", COMMAND_LINE_PATH)};
    if (out_local->own && out_local->tls_ca == NULL) {
        out_local->tls_ca = out_local->tls_cert;
    }
    if (url != NULL) {
        if (!members_url_read(url, strlen(url), out_local->base)) {
            return fail(out_message, "%s: '%.200s' is not a URL like http://127.0.0.1:8001", name, url);
        }
    } else if (data_dir != NULL && read_recorded_urls(data_dir, out_local)) {
        return true;
    } else if (listen != nullptr && has_port_zero(listen)) {
        return fail(out_message,
                    "%s: RAFTD_LISTEN has port 0: give the node's URL, or set RAFTD_DATA_DIR to the directory "
                    "of a node that has started",
                    name);
    } else if (!listen_to_url(listen == NULL ? "127.0.0.1:8001" : listen, out_local->tls_cert != NULL, out_local->base)) {
        return fail(out_message, "RAFTD_LISTEN: '%.200s' is not HOST:PORT", listen);
    }
    memcpy(out_local->probe_base, out_local->base, sizeof out_local->probe_base);
    return true;
}

bool local_node_set_credentials(const char *name, const struct local_node_credentials *credentials,
                                struct local_node *local, struct options_message *out_message) {
    local->credentials = *credentials;
    local->tls_ca = credentials->ca != NULL ? credentials->ca : local->tls_ca;
    return (credentials->cert == NULL) == (credentials->key == NULL) ||
           fail(out_message, "%s: --tls-cert and --tls-key must be given together", name);
}

static size_t on_body(char *bytes, size_t one, size_t size, void *context) {
    struct local_node_response *response = context;
    size_t space = response->capacity - 1 - response->size;
    size_t taken = MIN(size, space);
    memcpy(response->body + response->size, bytes, taken);
    response->size += taken;
    response->truncated = response->truncated || taken < size;
    return one * size;
}

/* Formats the public key of the certificate at `path` as a pin for libcurl. Without a host name check, any certificate of
 * the authority would pass; the pin admits only the node's own key. */
static bool format_key_pin(const char *path, char out_pin[LOCAL_NODE_PIN_SIZE]) {
    gnutls_datum_t pem = {NULL, 0}, text = {NULL, 0};
    gnutls_x509_crt_t first = NULL;
    unsigned char id[32];
    size_t size = sizeof id;
    bool ok = gnutls_load_file(path, &pem) >= 0 && gnutls_x509_crt_init(&first) >= 0 &&
              gnutls_x509_crt_import(first, &pem, GNUTLS_X509_FMT_PEM) >= 0 &&
              gnutls_x509_crt_get_key_id(first, GNUTLS_KEYID_USE_SHA256, id, &size) >= 0 &&
              gnutls_base64_encode2(&(gnutls_datum_t){id, (unsigned)size}, &text) >= 0;
    snprintf(out_pin, LOCAL_NODE_PIN_SIZE, "sha256//%.*s", ok ? (int)text.size : 0, ok ? (char *)text.data : "");
    if (first != NULL) {
        gnutls_x509_crt_deinit(first);
    }
    gnutls_free(pem.data);
    gnutls_free(text.data);
    return ok;
}

/* Returns the Authorization header for `token`, or NULL if the token is too long or has a line break. */
static struct curl_slist *make_authorization(const char *token) {
    char field[512];
    int size = snprintf(field, sizeof field, "Authorization: Bearer %.*s", (int)strcspn(token, "\r\n"), token);
    return size > 0 && (size_t)size < sizeof field ? curl_slist_append(NULL, field) : NULL;
}

static enum local_node_failure classify_failure(CURLcode code) {
    switch (code) {
    case CURLE_COULDNT_RESOLVE_HOST:
        return LOCAL_NODE_UNRESOLVED;
    case CURLE_COULDNT_CONNECT:
    case CURLE_OPERATION_TIMEDOUT:
        return LOCAL_NODE_UNREACHABLE;
    case CURLE_PEER_FAILED_VERIFICATION:
        return LOCAL_NODE_UNTRUSTED;
    default:
        return LOCAL_NODE_FAILED;
    }
}

static void format_failure(const struct local_node *local, CURLcode code, long verified, const char *error,
                           struct local_node_response *response) {
    const char *why = error[0] != '\0' ? error : curl_easy_strerror(code);
    const char *remedy = "";
    if (expired_is_why(verified)) {
        why = "its certificate, or its authority's, has expired";
        remedy = bundle_record_exists() ? ": " BUNDLE_RENEWAL_ADVICE
                                        : ": replace the files of --tls-cert and --tls-key, or of --tls-ca";
    } else if (code == CURLE_PEER_FAILED_VERIFICATION && local->tls_ca == NULL && strstr(why, "does not match") == NULL) {
        remedy = "; name its certificate authority with RAFTD_TLS_CA";
    } else if (code == CURLE_RECV_ERROR && local->credentials.cert == NULL && strstr(why, "alert") != NULL) {
        why = "the node has rejected the TLS handshake";
        remedy = "; if it requires a client certificate, add --tls-cert and --tls-key";
    }
    snprintf(response->error, sizeof response->error, "%s%s", why, remedy);
}

void local_node_get(const struct local_node *local, const char *url, const char *token, unsigned timeout_ms,
                    struct local_node_response *inout_response) {
    char error[CURL_ERROR_SIZE] = "";
    CURL *easy = curl_easy_init();
    inout_response->status = 0;
    inout_response->size = 0;
    inout_response->truncated = false;
    inout_response->failure = LOCAL_NODE_FAILED;
    inout_response->body[0] = '\0';
    if (easy == NULL) {
        snprintf(inout_response->error, sizeof inout_response->error, "libcurl cannot be used");
        return;
    }
    struct curl_slist *fields = token != NULL ? make_authorization(token) : NULL;
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, fields);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    /* While the node is down, another local user may listen on its port, and must not get the token. */
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, local->own && token == NULL ? 0L : 1L);
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, local->own ? 0L : 2L);
    if (local->own && token != NULL && local->tls_cert != NULL) {
        char own_key[LOCAL_NODE_PIN_SIZE];
        (void)format_key_pin(local->tls_cert, own_key); /* On failure, the pin matches no key. */
        curl_easy_setopt(easy, CURLOPT_PINNEDPUBLICKEY, own_key);
    }
    (void)authorities_trust(easy, local->tls_ca);
    curl_easy_setopt(easy, CURLOPT_SSLCERT, local->credentials.cert);
    curl_easy_setopt(easy, CURLOPT_SSLKEY, local->credentials.key);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, error);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, inout_response);
    CURLcode code = curl_easy_perform(easy);
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &inout_response->status);
    long verified = 0;
    curl_easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &verified);
    curl_easy_cleanup(easy);
    curl_slist_free_all(fields);
    inout_response->body[inout_response->size] = '\0';
    inout_response->error[0] = '\0';
    if (code != CURLE_OK) {
        inout_response->status = 0;
        inout_response->failure = classify_failure(code);
        format_failure(local, code, verified, error, inout_response);
    }
}
