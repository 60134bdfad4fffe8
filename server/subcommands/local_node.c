#include "server/subcommands/local_node.h"

#include "server/base/command_line.h"
#include "server/base/expired.h"
#include "server/options/option_value.h"
#include "storage/directory.h"

#include <curl/curl.h>
#include <fcntl.h>
#include <gnutls/x509.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* An address to listen on, as a URL to call: every address of the machine includes its loopback. [::] stands for IPv4 as
 * well, and containers often have no IPv6 address, not even that one. */
static bool url_of_listen(const char *listen, bool tls, char out[LOCAL_NODE_URL_SIZE]) {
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

/* The file that locks the directory: it is there, and its content means nothing to anybody else. */
static bool path_of_word(const char *data_dir, char out[PATH_MAX]) {
    int size = snprintf(out, PATH_MAX, "%s/" DIRECTORY_LOCK, data_dir);
    return size > 0 && size < PATH_MAX;
}

void local_node_leave_word(const struct options *options) {
    char path[PATH_MAX], address[OPTIONS_HOST_SIZE + 8], url[LOCAL_NODE_URL_SIZE];
    snprintf(address, sizeof address, strchr(options->listen.host, ':') != NULL ? "[%s]:%u" : "%s:%u", options->listen.host,
             options->listen.port);
    if (!url_of_listen(address, options->tls_cert != NULL, url) || !path_of_word(options->data_dir, path)) {
        return;
    }
    int file = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    size_t size = strlen(url);
    /* Without it, as on a full disk, RAFTD_LISTEN counts. */
    if (file >= 0) {
        bool whole = ftruncate(file, 0) == 0 && write(file, url, size) == (ssize_t)size;
        (void)(whole || ftruncate(file, 0) == 0);
        close(file);
    }
}

static bool read_word(const char *data_dir, char out[LOCAL_NODE_URL_SIZE]) {
    char path[PATH_MAX];
    int file = path_of_word(data_dir, path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t size = file >= 0 ? read(file, out, LOCAL_NODE_URL_SIZE - 1) : 0;
    if (file >= 0) {
        close(file);
    }
    out[size > 0 ? size : 0] = '\0';
    return size > 0 && members_url_valid(out, (size_t)size);
}

bool local_node_read(const char *name, const char *url, const char *const *environment, struct local_node *out_local,
                     struct options_message *out_message) {
    const char *listen = command_line_environment(environment, "RAFTD_LISTEN");
    const char *data_dir = command_line_environment(environment, "RAFTD_DATA_DIR");
    *out_local = (struct local_node){.own = url == NULL,
                                     .tls_ca = command_line_environment(environment, "RAFTD_TLS_CA"),
                                     .tls_cert = command_line_environment(environment, "RAFTD_TLS_CERT")};
    if (out_local->own && out_local->tls_ca == NULL) {
        out_local->tls_ca = command_line_environment(environment, "RAFTD_TLS_CERT");
    }
    if (url != NULL) {
        size_t size = strlen(url);
        bool slash = size > 0 && url[size - 1] == '/';
        snprintf(out_local->base, sizeof out_local->base, "%.*s", (int)(size - slash), url);
        if (size - slash >= sizeof out_local->base || !members_url_valid(out_local->base, strlen(out_local->base))) {
            snprintf(out_message->text, sizeof out_message->text, "%s: '%.200s' is not a URL like http://127.0.0.1:8001",
                     name, url);
            return false;
        }
    } else if (data_dir != NULL && read_word(data_dir, out_local->base)) {
        return true;
    } else if (!url_of_listen(listen == NULL ? "127.0.0.1:8001" : listen,
                              command_line_environment(environment, "RAFTD_TLS_CERT") != NULL, out_local->base)) {
        snprintf(out_message->text, sizeof out_message->text, "RAFTD_LISTEN: '%.200s' is not HOST:PORT", listen);
        return false;
    }
    return true;
}

static size_t keep_body(char *bytes, size_t one, size_t size, void *context) {
    struct local_node_answer *answer = context;
    size_t room = answer->capacity - 1 - answer->size;
    size_t taken = size < room ? size : room;
    memcpy(answer->body + answer->size, bytes, taken);
    answer->size += taken;
    answer->cut = answer->cut || taken < size;
    return one * size;
}

/* Any certificate of the authority would do where the name is not looked at: so the node's own key, and no other. */
static bool pin(const char *path, char out_pin[LOCAL_NODE_PIN_SIZE]) {
    gnutls_datum_t pem = {NULL, 0}, text = {NULL, 0};
    gnutls_x509_crt_t first = NULL;
    unsigned char id[32];
    size_t size = sizeof id;
    bool good = gnutls_load_file(path, &pem) >= 0 && gnutls_x509_crt_init(&first) >= 0 &&
                gnutls_x509_crt_import(first, &pem, GNUTLS_X509_FMT_PEM) >= 0 &&
                gnutls_x509_crt_get_key_id(first, GNUTLS_KEYID_USE_SHA256, id, &size) >= 0 &&
                gnutls_base64_encode2(&(gnutls_datum_t){id, (unsigned)size}, &text) >= 0;
    snprintf(out_pin, LOCAL_NODE_PIN_SIZE, "sha256//%.*s", good ? (int)text.size : 0, good ? (char *)text.data : "");
    if (first != NULL) {
        gnutls_x509_crt_deinit(first);
    }
    gnutls_free(pem.data);
    gnutls_free(text.data);
    return good;
}

/* A token in a header field; NULL when it is none that could stand there. */
static struct curl_slist *authorization(const char *token) {
    char field[512];
    int size = snprintf(field, sizeof field, "Authorization: Bearer %s", token);
    return size > 0 && (size_t)size < sizeof field && strpbrk(token, "\r\n") == NULL ? curl_slist_append(NULL, field)
                                                                                     : NULL;
}

static void tell_failure(const struct local_node *local, CURLcode code, long verified, const char *error,
                         struct local_node_answer *answer) {
    const char *why = error[0] != '\0' ? error : curl_easy_strerror(code);
    const char *cure = "";
    if (expired_is_why(verified)) {
        why =
            "its certificate, or its authority's, has expired: replace the files of --tls-cert and --tls-key, or of --tls-ca";
    } else if (code == CURLE_PEER_FAILED_VERIFICATION && local->tls_ca == NULL && strstr(why, "does not match") == NULL) {
        cure = "; name its certificate authority with RAFTD_TLS_CA";
    }
    snprintf(answer->error, sizeof answer->error, "%s%s", why, cure);
}

void local_node_get(const struct local_node *local, const char *url, const char *token, unsigned timeout_ms,
                    struct local_node_answer *inout_answer) {
    char error[CURL_ERROR_SIZE] = "";
    CURL *easy = curl_easy_init();
    inout_answer->status = 0;
    inout_answer->size = 0;
    inout_answer->cut = false;
    inout_answer->body[0] = '\0';
    if (easy == NULL) {
        snprintf(inout_answer->error, sizeof inout_answer->error, "libcurl cannot be used");
        return;
    }
    struct curl_slist *fields = token != NULL ? authorization(token) : NULL;
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, fields);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    /* While the node is down, another user of the machine may listen in its place, and shall get no token. */
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, local->own && token == NULL ? 0L : 1L);
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, local->own ? 0L : 2L);
    if (local->own && token != NULL && local->tls_cert != NULL) {
        char own_key[LOCAL_NODE_PIN_SIZE];
        (void)pin(local->tls_cert, own_key); /* Without one nothing fits. */
        curl_easy_setopt(easy, CURLOPT_PINNEDPUBLICKEY, own_key);
    }
    if (local->tls_ca != NULL) {
        curl_easy_setopt(easy, CURLOPT_CAINFO, local->tls_ca);
        curl_easy_setopt(easy, CURLOPT_CAPATH, NULL); /* Not what the system trusts as well. */
    }
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, error);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, keep_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, inout_answer);
    CURLcode code = curl_easy_perform(easy);
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &inout_answer->status);
    long verified = 0;
    curl_easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &verified);
    curl_easy_cleanup(easy);
    curl_slist_free_all(fields);
    inout_answer->body[inout_answer->size] = '\0';
    inout_answer->error[0] = '\0';
    if (code != CURLE_OK) {
        inout_answer->status = 0;
        tell_failure(local, code, verified, error, inout_answer);
    }
}
