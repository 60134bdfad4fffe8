/* How an exchange waits for its response, and how it ends if the client abandons it. */
#include "api/client/raftclient.h"

#include "tests/support/check_main.h"

#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { TIMEOUT_SECONDS = 2 };

/* Returns a socket that listens on loopback. */
static int open_listener(char *out_url, size_t capacity) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(bind(listener, (struct sockaddr *)&address, size), 0);
    ck_assert_int_eq(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    ck_assert_int_eq(listen(listener, 1), 0);
    snprintf(out_url, capacity, "http://127.0.0.1:%u", ntohs(address.sin_port));
    return listener;
}

/* Starts a child that holds the inherited descriptors for longer than the test waits. */
static pid_t start_child(void) {
    const pid_t child = fork();
    if (child == 0) {
        sleep(2 * TIMEOUT_SECONDS);
        _exit(0);
    }
    ck_assert_int_gt(child, 0);
    return child;
}

static void *propose(void *client) {
    (void)raftclient_propose(client, "1", 1);
    return NULL;
}

START_TEST(an_abandoned_connection_is_reset_although_a_child_has_inherited_it) {
    char url[64];
    char request[4096];
    const int listener = open_listener(url, sizeof url);
    const struct raftclient_options options = {
        .size = sizeof options, .use_keys = true, .only_given = true, .timeout_ms = 600000, .attempt_ms = 60000};
    struct raftclient *client = raftclient_create(url, &options, NULL, 0);
    pthread_t thread;
    ck_assert_int_eq(pthread_create(&thread, NULL, propose, client), 0);
    const int connection = accept(listener, NULL, NULL);
    ck_assert_int_gt(recv(connection, request, 1, 0), 0);

    const pid_t child = start_child();
    raftclient_stop(client);
    pthread_join(thread, NULL);
    const struct timeval timeout = {.tv_sec = TIMEOUT_SECONDS};
    ck_assert_int_eq(setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout), 0);
    errno = 0;
    while (recv(connection, request, sizeof request, 0) > 0) {
    }
    const int error = errno;
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    ck_assert_int_eq(error, ECONNRESET);

    raftclient_destroy(client);
    close(connection);
    close(listener);
}
END_TEST

/* A server that runs whenever the client is about to wait. It stops the client once the request has arrived. */
static struct silent_server {
    struct raftclient *client; /* NULL unless the test uses this server. */
    int listener;
    int connection;
    int wait_ms; /* The timeout of the client's wait for the response. */
} server;

CURLMcode __real_curl_multi_poll(CURLM *multi, struct curl_waitfd *extra, unsigned count, int timeout_ms, int *out_ready);
CURLMcode __wrap_curl_multi_poll(CURLM *multi, struct curl_waitfd *extra, unsigned count, int timeout_ms, int *out_ready);

CURLMcode __wrap_curl_multi_poll(CURLM *multi, struct curl_waitfd *extra, unsigned count, int timeout_ms, int *out_ready) {
    if (server.client != NULL) {
        char request[4096];
        server.connection = server.connection >= 0 ? server.connection : accept(server.listener, NULL, NULL);
        if (server.connection >= 0 && recv(server.connection, request, sizeof request, MSG_DONTWAIT) > 0) {
            server.wait_ms = timeout_ms;
            raftclient_stop(server.client);
        }
    }
    return __real_curl_multi_poll(multi, extra, count, timeout_ms, out_ready);
}

START_TEST(frequent_polling_ends_once_the_request_is_sent) {
    char url[64];
    const int listener = open_listener(url, sizeof url);
    ck_assert_int_eq(fcntl(listener, F_SETFL, O_NONBLOCK), 0);
    const struct raftclient_options options = {
        .size = sizeof options, .use_keys = true, .only_given = true, .timeout_ms = 600000, .attempt_ms = 60000};
    struct raftclient *client = raftclient_create(url, &options, NULL, 0);
    server = (struct silent_server){.client = client, .listener = listener, .connection = -1};
    propose(client);
    server.client = NULL;
    ck_assert_int_ge(server.wait_ms, 1000);

    raftclient_destroy(client);
    close(server.connection);
    close(listener);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, an_abandoned_connection_is_reset_although_a_child_has_inherited_it);
    tcase_add_test(tcase, frequent_polling_ends_once_the_request_is_sent);
}

CHECK_MAIN(add_tests)
