/* A server that shows a certificate and says nothing more, unless it `answers` requests with {}, on a port that the kernel
 * chose; and certificates for it, made in a folder of its own by server/certs.sh and openssl. */
#ifndef RAFTD_TESTS_FAKE_TLS_H
#define RAFTD_TESTS_FAKE_TLS_H

#include "tests/support/copy_certificates.h"
#include "tests/support/expired.h"

#include <arpa/inet.h>
#include <check.h>
#include <gnutls/gnutls.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct fake_tls {
    char folder[64]; /* ca.pem; node1.pem and late.pem, which has expired, both with node1.key. */
    int listener;
    unsigned port;
    pthread_t thread;
    gnutls_certificate_credentials_t credentials;
    bool answers;
};

static inline void *fake_tls_run(void *context) {
    struct fake_tls *server = context;
    for (;;) {
        int socket = accept(server->listener, NULL, NULL);
        if (socket < 0) {
            return NULL;
        }
        gnutls_session_t session;
        gnutls_init(&session, GNUTLS_SERVER | GNUTLS_NO_SIGNAL); /* Clients may have gone already. */
        gnutls_set_default_priority(session);
        gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, server->credentials);
        gnutls_transport_set_int(session, socket);
        static const char answer[] = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
        char bytes[4096];
        if (gnutls_handshake(session) == 0) {
            /* With TLS 1.3 only the first of these tells what the client thinks of the certificate. */
            while (gnutls_record_recv(session, bytes, sizeof bytes) > 0 && server->answers) {
                gnutls_record_send(session, answer, sizeof answer - 1);
            }
        }
        gnutls_deinit(session);
        close(socket);
    }
}

static inline void fake_tls_make_files(struct fake_tls *server) {
    char command[640];
    snprintf(server->folder, sizeof server->folder, "/tmp/raftd-fake-tls-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(server->folder));
    copy_certificates(server->folder);
    snprintf(command, sizeof command,
             "{ cd %s && echo subjectAltName=IP:127.0.0.1 >e && openssl req -new -key node1.key -subj "
             "/CN=x | openssl x509 -req -sha256 -CA ca.pem -CAkey ca.key -CAcreateserial -extfile e -out late.pem; } "
             ">/dev/null 2>&1",
             server->folder);
    ck_assert_int_eq(system(command), 0);
    expire_certificate(server->folder, "late");
}

/* `certificate`: node1 or late. */
static inline void fake_tls_start(struct fake_tls *server, const char *certificate) {
    char paths[2][128];
    fake_tls_make_files(server);
    snprintf(paths[0], sizeof paths[0], "%s/%s.pem", server->folder, certificate);
    snprintf(paths[1], sizeof paths[1], "%s/node1.key", server->folder);
    gnutls_certificate_allocate_credentials(&server->credentials);
    ck_assert_int_eq(gnutls_certificate_set_x509_key_file(server->credentials, paths[0], paths[1], GNUTLS_X509_FMT_PEM), 0);
    struct sockaddr_in at = {.sin_family = AF_INET};
    socklen_t size = sizeof at;
    server->listener = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(bind(server->listener, (struct sockaddr *)&at, size), 0); /* 127.0.0.2 is another name for it. */
    ck_assert_int_eq(listen(server->listener, 16), 0);
    ck_assert_int_eq(getsockname(server->listener, (struct sockaddr *)&at, &size), 0);
    server->port = ntohs(at.sin_port);
    ck_assert_int_eq(pthread_create(&server->thread, NULL, fake_tls_run, server), 0);
}

static inline void fake_tls_remove_files(const struct fake_tls *server) {
    char command[128];
    snprintf(command, sizeof command, "rm -rf %s", server->folder);
    ck_assert_int_eq(system(command), 0);
}

static inline void fake_tls_stop(struct fake_tls *server) {
    shutdown(server->listener, SHUT_RDWR);
    pthread_join(server->thread, NULL);
    close(server->listener);
    gnutls_certificate_free_credentials(server->credentials);
    fake_tls_remove_files(server);
}

#endif
