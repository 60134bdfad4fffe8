#include "api/client/exchange.h"

#include "api/client/clock.h"
#include "api/client/tls_failure.h"

#include "server/base/authorities.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/json/json.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

enum { POLL_MAX_MS = 1000, SHORT_POLL_MS = 20, CONNECTION_AGE_MAX_S = 45, CONNECTIONS_KEPT = 16, DIGITS_MAX = 16 };

/* TCP sends a body up to this size at once, so it has no progress to observe. */
static constexpr size_t SMALL_BODY_BYTES = 14000;

static pthread_once_t once = PTHREAD_ONCE_INIT;
static CURLcode global;

static void begin_libcurl(void) {
    global = curl_global_init(CURL_GLOBAL_DEFAULT);
}

static char *copy_text(const char *text) {
    return text != NULL ? memory_text(text, strlen(text)) : NULL;
}

void exchange_set_token(struct exchange_setting *setting, const char *token) {
    if (setting->authorization != NULL) {
        explicit_bzero(setting->authorization, strlen(setting->authorization));
    }
    free(setting->authorization);
    setting->authorization = token != NULL ? memory_alloc(sizeof EXCHANGE_BEARER + strlen(token)) : NULL;
    if (token != NULL) {
        stpcpy(stpcpy(setting->authorization, EXCHANGE_BEARER), token);
    }
}

bool exchange_open(struct exchange_setting *setting, const struct raftclient_options *options) {
    pthread_once(&once, begin_libcurl);
    *setting = (struct exchange_setting){.connect_ms = options->connect_ms, .answer_max = options->answer_max};
    atomic_init(&setting->stopped, false);
    exchange_set_token(setting, options->token);
    setting->tls_ca = copy_text(options->tls_ca);
    setting->tls_cert = copy_text(options->tls_cert);
    setting->tls_key = copy_text(options->tls_key);
    if (global == CURLE_OK) {
        setting->multi = curl_multi_init();
        setting->easy = curl_easy_init();
    }
    if (setting->multi == NULL || setting->easy == NULL) {
        exchange_close(setting);
        return false;
    }
    curl_multi_setopt(setting->multi, CURLMOPT_MAXCONNECTS, (long)CONNECTIONS_KEPT);
    return true;
}

void exchange_close(struct exchange_setting *setting) {
    curl_easy_cleanup(setting->easy);
    curl_multi_cleanup(setting->multi);
    free(setting->sockets.descriptors);
    setting->sockets = (struct sockets){};
    exchange_set_token(setting, NULL);
    free(setting->tls_ca);
    free(setting->tls_cert);
    free(setting->tls_key);
    setting->easy = NULL;
    setting->multi = NULL;
    setting->tls_ca = setting->tls_cert = setting->tls_key = NULL;
}

/* -- What libcurl calls -- */

struct course {
    struct exchange_setting *setting;
    const struct exchange_request *request;
    struct exchange_answer *answer;
    size_t read;           /* Of the request's body. */
    size_t unacknowledged; /* Bytes in the kernel's send queue, when it was last sampled. */
    uint64_t begun_ms;
    uint64_t moved_ms; /* When bytes last moved, in either direction. */
    bool enough, too_large;
    bool has_socket; /* libcurl has an address, and has begun to connect. */
};

static int record_socket(void *context, curl_socket_t descriptor, curlsocktype purpose) {
    (void)purpose;
    struct course *course = context;
    sockets_add(&course->setting->sockets, descriptor);
    course->has_socket = true;
    return CURL_SOCKOPT_OK;
}

/* Resets the connection of an abandoned request. The kernel would keep sending it, and a write that arrives after its
 * idempotency key has expired is applied again. */
static int close_socket(void *context, curl_socket_t descriptor) {
    struct exchange_setting *setting = context;
    sockets_remove(&setting->sockets, descriptor);
    if (setting->awaits_response) {
        const struct linger reset = {.l_onoff = 1, .l_linger = 0};
        (void)setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
        /* A child process may have inherited the socket, so this may not be its last close. */
        (void)connect(descriptor, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr));
    }
    return close(descriptor);
}

static size_t read_body(char *bytes, size_t one, size_t count, void *context) {
    struct course *course = context;
    size_t left = course->request->body_size - course->read;
    size_t size = left < one * count ? left : one * count;
    if (size > 0) {
        memcpy(bytes, course->request->body + course->read, size);
    }
    course->read += size;
    return size;
}

static int no_second_time(void *context, curl_off_t offset, int origin) {
    (void)context, (void)offset, (void)origin;
    return CURL_SEEKFUNC_FAIL;
}

/* The digits of a header's value; false: it is no number. */
static bool header_number(const char *value, size_t size, uint64_t *out_number) {
    return size <= DIGITS_MAX && json_number_uint64((struct json_span){value, size}, UINT64_MAX, out_number);
}

static void take_header(struct exchange_answer *answer, const char *name, size_t name_size, const char *value,
                        size_t size) {
    if (name_size == 9 && strncasecmp(name, "Raft-Node", 9) == 0) {
        header_number(value, size, &answer->node);
    } else if (name_size == 11 && strncasecmp(name, "Raft-Leader", 11) == 0) {
        answer->has_leader = header_number(value, size, &answer->leader);
    } else if (name_size == 10 && strncasecmp(name, "Raft-Index", 10) == 0) {
        header_number(value, size, &answer->index);
    } else if (name_size == 12 && strncasecmp(name, "Raft-Cluster", 12) == 0 && size < sizeof answer->cluster / 2) {
        snprintf(answer->cluster, sizeof answer->cluster, "Raft-Cluster: %.*s", (int)size, value);
    } else if (name_size == 14 && strncasecmp(name, "Content-Length", 14) == 0) {
        header_number(value, size, &answer->total);
    } else if (name_size == 4 && strncasecmp(name, "ETag", 4) == 0 && size > 2) {
        size_t skipped = value[0] == 'W' && size > 4 ? 3 : 1; /* A proxy that compresses makes it W/"N". */
        header_number(value + skipped, size - skipped - 1, &answer->etag);
    } else if (name_size == 12 && strncasecmp(name, "Content-Type", 12) == 0) {
        answer->is_json = size >= 16 && strncasecmp(value, "application/json", 16) == 0;
    }
}

static size_t read_header(char *line, size_t one, size_t count, void *context) {
    struct course *course = context;
    struct exchange_answer *answer = course->answer;
    size_t size = one * count;
    course->moved_ms = clock_ms();
    if (size >= 5 && strncmp(line, "HTTP/", 5) == 0) { /* A new head, after an interim one. */
        course->setting->awaits_response = false;
        answer->status = 0;
        answer->node = answer->leader = answer->index = answer->total = answer->etag = 0;
        answer->has_leader = answer->is_json = false;
        answer->cluster[0] = '\0';
        return size;
    }
    const char *colon = memchr(line, ':', size);
    if (colon != NULL) {
        const char *value = colon + 1, *end = line + size;
        while (value < end && (*value == ' ' || *value == '\t')) {
            value++;
        }
        while (end > value && (end[-1] == '\r' || end[-1] == '\n' || end[-1] == ' ')) {
            end--;
        }
        take_header(answer, line, (size_t)(colon - line), value, (size_t)(end - value));
    }
    return size;
}

static long status_of(CURL *easy) {
    long status = 0;
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

static size_t write_body(char *bytes, size_t one, size_t count, void *context) {
    struct course *course = context;
    struct exchange_answer *answer = course->answer;
    size_t size = one * count;
    course->moved_ms = clock_ms();
    if (course->request->sink != NULL && status_of(course->setting->easy) == 200) {
        bool more = answer->sunk || course->request->sink(course->request->sink_context, NULL, 0, answer->total);
        answer->sunk = true;
        more = more && course->request->sink(course->request->sink_context, bytes, size, answer->total);
        course->enough = !more;
        return more ? size : CURL_WRITEFUNC_ERROR;
    }
    if (size > course->setting->answer_max - answer->body_size) {
        course->too_large = true;
        return CURL_WRITEFUNC_ERROR;
    }
    answer->body = memory_grow(answer->body, &answer->body_capacity, answer->body_size + size + 1, 1);
    memcpy(answer->body + answer->body_size, bytes, size);
    answer->body_size += size;
    return size;
}

/* -- One exchange -- */

void exchange_check_memory(const void *made) {
    if (made == NULL) {
        fprintf(stderr, "raftclient: out of memory\n");
        abort();
    }
}

static struct curl_slist *append(struct curl_slist *lines, const char *line) {
    struct curl_slist *longer = curl_slist_append(lines, line);
    exchange_check_memory(longer);
    return longer;
}

static struct curl_slist *header_lines(const struct exchange_setting *setting, const struct exchange_request *request) {
    struct curl_slist *lines = append(NULL, "Expect:"); /* Nobody is asked whether to go on. */
    lines = append(lines, "User-Agent: raftclient/" RAFTD_VERSION);
    if (request->body != NULL) {
        lines = append(lines, request->content_type != NULL ? request->content_type : "Content-Type: application/json");
    }
    if (setting->authorization != NULL) {
        lines = append(lines, setting->authorization);
    }
    for (size_t i = 0; i < sizeof request->headers / sizeof request->headers[0]; i++) {
        const char *line = request->headers[i];
        lines = line != NULL && line[0] != '\0' ? append(lines, line) : lines;
    }
    return lines;
}

static void prepare_security(CURL *easy, const struct exchange_setting *setting) {
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    (void)authorities_trust(easy, setting->tls_ca);
    /* Else OpenSSL's libcurl keeps what it once read of the file for a day. A library without that knows no such option. */
    (void)curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    if (setting->tls_cert != NULL) {
        curl_easy_setopt(easy, CURLOPT_SSLCERT, setting->tls_cert);
        curl_easy_setopt(easy, CURLOPT_SSLKEY, setting->tls_key);
    }
}

static void prepare(struct course *course, struct curl_slist *lines, char *error) {
    const struct exchange_request *request = course->request;
    CURL *easy = course->setting->easy;
    prepare_security(easy, course->setting);
    curl_easy_setopt(easy, CURLOPT_URL, request->url);
    curl_easy_setopt(easy, CURLOPT_PATH_AS_IS, strstr(request->url, "/v1/kv/") != NULL ? 1L : 0L); /* ".." is a key. */
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, lines);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, error);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)course->setting->connect_ms);
    curl_easy_setopt(easy, CURLOPT_MAXAGE_CONN, (long)CONNECTION_AGE_MAX_S);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
    curl_easy_setopt(easy, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
    curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, record_socket);
    curl_easy_setopt(easy, CURLOPT_SOCKOPTDATA, course);
    curl_easy_setopt(easy, CURLOPT_CLOSESOCKETFUNCTION, close_socket);
    curl_easy_setopt(easy, CURLOPT_CLOSESOCKETDATA, course->setting);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, read_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, course);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, write_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, course);
    if (strcmp(request->method, "GET") != 0) {
        curl_easy_setopt(easy, CURLOPT_POST, 1L);
        curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body_size);
        curl_easy_setopt(easy, CURLOPT_READFUNCTION, read_body);
        curl_easy_setopt(easy, CURLOPT_READDATA, course);
        curl_easy_setopt(easy, CURLOPT_SEEKFUNCTION, no_second_time);
        /* Where there is no body to refuse, only a new connection keeps libcurl from sending the request again. */
        curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, request->body_size == 0 ? 1L : 0L);
    }
}

/* Records whether a large body has moved on. `read_before` is how much of it libcurl had taken at the last sample.
 *
 * The kernel takes megabytes at once, and sends them long after libcurl is done, so its queue counts too. With a frozen
 * node, both stand still as soon as the buffers are full. */
static void observe_upload(struct course *course, size_t read_before) {
    if (course->request->body_size <= SMALL_BODY_BYTES || course->read == 0) {
        return;
    }
    const size_t unacknowledged = sockets_count_unacknowledged(&course->setting->sockets);
    if (course->read != read_before || unacknowledged != course->unacknowledged) {
        course->moved_ms = clock_ms();
    }
    course->unacknowledged = unacknowledged;
}

/* When the exchange is given up as things stand. */
static uint64_t due_ms(const struct course *course) {
    const struct exchange_request *request = course->request;
    if (request->silence_ms != 0 && course->answer->status != 0) {
        return course->moved_ms + request->silence_ms;
    }
    const uint64_t postponed_ms = clock_after(request->deadline_ms, course->moved_ms - course->begun_ms);
    return MAX(request->deadline_ms, MIN(postponed_ms, request->moving_deadline_ms));
}

/* Returns the longest wait before libcurl must run again. When libcurl 7.88 gives up on a silent address, it sets no timer
 * to try the next one, and the connect timeout would pass first. No event reports that the send queue shrinks. */
static uint64_t poll_limit_ms(const struct course *course) {
    long sent = 0;
    curl_easy_getinfo(course->setting->easy, CURLINFO_REQUEST_SIZE, &sent);
    return (course->has_socket && sent == 0) || course->unacknowledged > 0 ? SHORT_POLL_MS : POLL_MAX_MS;
}

/* Drives it to its end. False: it was given up, and `answer->why` says why. */
static bool drive(struct course *course, CURLcode *out_code) {
    CURLM *multi = course->setting->multi;
    for (;;) {
        int running = 0, left = 0;
        const size_t read_before = course->read;
        curl_multi_perform(multi, &running);
        for (CURLMsg *message; (message = curl_multi_info_read(multi, &left)) != NULL;) {
            if (message->msg == CURLMSG_DONE) {
                *out_code = message->data.result;
                return true;
            }
        }
        observe_upload(course, read_before);
        course->answer->status = (unsigned)status_of(course->setting->easy);
        uint64_t now = clock_ms(), due = due_ms(course);
        if (atomic_load(&course->setting->stopped) || now >= due) {
            snprintf(course->answer->why, sizeof course->answer->why,
                     now < due                     ? "stopped"
                     : course->answer->status != 0 ? "the response was cut short"
                                                   : "no answer came in time");
            return false;
        }
        curl_multi_poll(multi, NULL, 0, (int)MIN(due - now, poll_limit_ms(course)), NULL);
    }
}

static bool is_distrust(CURLcode code) {
    return code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE || code == CURLE_SSL_CERTPROBLEM ||
           code == CURLE_SSL_ISSUER_ERROR || code == CURLE_SSL_INVALIDCERTSTATUS;
}

/* Returns the response's Retry-After in milliseconds, at most an hour, or 0 if it has none. */
static uint32_t read_retry_after_ms(CURL *easy) {
    constexpr curl_off_t seconds_max = 3600;
    curl_off_t seconds = 0;
    curl_easy_getinfo(easy, CURLINFO_RETRY_AFTER, &seconds);
    return seconds > 0 ? (uint32_t)MIN(seconds, seconds_max) * 1000 : 0;
}

static void conclude(struct course *course, bool ended, CURLcode code, const char *error) {
    struct exchange_answer *answer = course->answer;
    long sent = 0;
    curl_easy_getinfo(course->setting->easy, CURLINFO_REQUEST_SIZE, &sent);
    answer->status = (unsigned)status_of(course->setting->easy);
    answer->retry_after_ms = read_retry_after_ms(course->setting->easy);
    if (ended && code == CURLE_OK) {
        answer->end = EXCHANGE_ANSWERED;
        return;
    }
    answer->end = course->enough               ? EXCHANGE_ENOUGH
                  : sent > 0                   ? EXCHANGE_BROKEN
                  : ended && is_distrust(code) ? EXCHANGE_REFUSED
                                               : EXCHANGE_NOT_SENT;
    answer->lookup_timed_out = sent == 0 && !course->has_socket && (!ended || code == CURLE_OPERATION_TIMEDOUT);
    if (course->too_large) {
        snprintf(answer->why, sizeof answer->why, "the answer has more than %zu bytes", course->setting->answer_max);
    } else if (ended) {
        tls_failure_explain(course->setting, code, error, answer);
        answer->end = sent == 0 && tls_failure_is_local(answer->distrust) ? EXCHANGE_REFUSED : answer->end;
    }
}

/* A handle remembers that a body was to be rewound, even when it is reset, and would fail with the next one (libcurl 8.7
 * to 8.15). */
static void clear_handle(struct exchange_setting *setting, bool answered) {
    if (answered) {
        curl_easy_reset(setting->easy);
        return;
    }
    curl_easy_cleanup(setting->easy);
    setting->easy = curl_easy_init();
    exchange_check_memory(setting->easy);
}

void exchange_run(struct exchange_setting *setting, const struct exchange_request *request,
                  struct exchange_answer *answer) {
    *answer = (struct exchange_answer){.body = answer->body, .body_capacity = answer->body_capacity};
    const uint64_t now = clock_ms();
    struct course course = {.setting = setting, .request = request, .answer = answer, .begun_ms = now, .moved_ms = now};
    char error[CURL_ERROR_SIZE] = "";
    struct curl_slist *lines = header_lines(setting, request);
    prepare(&course, lines, error);
    CURLcode code = CURLE_OK;
    setting->awaits_response = true;
    curl_multi_add_handle(setting->multi, setting->easy);
    bool ended = drive(&course, &code);
    conclude(&course, ended, code, error);
    if (!ended && setting->awaits_response) {
        curl_easy_setopt(setting->easy, CURLOPT_FORBID_REUSE, 1L); /* With HTTP/2, libcurl would end only the stream. */
    }
    curl_multi_remove_handle(setting->multi, setting->easy);
    setting->awaits_response = false;
    clear_handle(setting, answer->end == EXCHANGE_ANSWERED);
    curl_slist_free_all(lines);
    answer->body = memory_grow(answer->body, &answer->body_capacity, answer->body_size + 1, 1);
    answer->body[answer->body_size] = '\0';
}

void exchange_stop(struct exchange_setting *setting) {
    atomic_store(&setting->stopped, true);
    curl_multi_wakeup(setting->multi);
}

void exchange_sleep(struct exchange_setting *setting, uint64_t until_ms) {
    for (uint64_t now; (now = clock_ms()) < until_ms && !atomic_load(&setting->stopped);) {
        uint64_t left = until_ms - now;
        curl_multi_poll(setting->multi, NULL, 0, left < POLL_MAX_MS ? (int)left : POLL_MAX_MS, NULL);
    }
}
