/* Non-blocking I/O on a client's socket, with or without TLS. */
#include "api/grpc/internal.h"

#include "server/access/tls_policy.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

bool grpc_identity_open(struct grpc_identity *identity) {
    if (gnutls_certificate_allocate_credentials(&identity->credentials) < 0 ||
        gnutls_priority_init(&identity->priorities, TLS_PRIORITIES, NULL) < 0) {
        return false;
    }
    gnutls_certificate_set_retrieve_function3(identity->credentials, tls_retrieve);
    return true;
}

void grpc_identity_close(struct grpc_identity *identity) {
    if (identity->priorities != NULL) {
        gnutls_priority_deinit(identity->priorities);
    }
    if (identity->credentials != NULL) {
        gnutls_certificate_free_credentials(identity->credentials);
    }
}

static bool begin_tls(struct grpc_channel *channel, const struct grpc_identity *identity, struct tls *tls) {
    static unsigned char name[] = "h2";
    const gnutls_datum_t protocol = {name, sizeof name - 1};
    if (gnutls_init(&channel->session, GNUTLS_SERVER | GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL) < 0) {
        return false;
    }
    gnutls_transport_set_int(channel->session, channel->descriptor);
    return gnutls_priority_set(channel->session, identity->priorities) >= 0 &&
           gnutls_credentials_set(channel->session, GNUTLS_CRD_CERTIFICATE, identity->credentials) >= 0 &&
           gnutls_alpn_set_protocols(channel->session, &protocol, 1, 0) >= 0 &&
           tls_policy_prepare_session(tls, channel->session, &channel->handshake);
}

bool grpc_channel_open(struct grpc_channel *channel, int descriptor, const struct grpc_identity *identity,
                       struct tls *tls) {
    *channel =
        (struct grpc_channel){.descriptor = descriptor, .handshaking = tls != NULL, .readable = true, .writable = true};
    return tls == NULL || begin_tls(channel, identity, tls);
}

void grpc_channel_close(struct grpc_channel *channel) {
    tls_policy_log_failure(&channel->handshake);
    if (channel->session != NULL) {
        gnutls_deinit(channel->session);
    }
    close(channel->descriptor);
}

bool grpc_channel_handshake(struct grpc_channel *channel) {
    int result;
    do {
        result = gnutls_handshake(channel->session);
    } while (result != GNUTLS_E_AGAIN && result < 0 &&
             gnutls_error_is_fatal(result) == 0); /* Retries after a warning alert or a signal. */
    channel->handshaking = result != GNUTLS_E_SUCCESS;
    return result == GNUTLS_E_SUCCESS || result == GNUTLS_E_AGAIN;
}

/* -- Sending -- */

/* Sends like send(2). After EAGAIN or EINTR, GnuTLS requires the caller to retry with the same bytes. */
static ssize_t send_some(struct grpc_channel *channel, const char *bytes, size_t size) {
    if (channel->session == NULL) {
        return send(channel->descriptor, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    ssize_t sent = gnutls_record_send(channel->session, bytes, size);
    errno = sent == GNUTLS_E_AGAIN ? EAGAIN : sent == GNUTLS_E_INTERRUPTED ? EINTR : EPIPE;
    return sent;
}

bool grpc_channel_send(struct grpc_channel *channel, const char *bytes, size_t size, size_t *out_sent) {
    *out_sent = 0;
    while (*out_sent < size && channel->writable) {
        ssize_t sent = send_some(channel, bytes + *out_sent, size - *out_sent);
        if (sent >= 0) {
            *out_sent += (size_t)sent;
        } else if (errno == EAGAIN) {
            channel->writable = false;
        } else if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

void grpc_channel_shutdown(struct grpc_channel *channel) {
    if (channel->session != NULL && !channel->handshaking) {
        (void)gnutls_bye(channel->session, GNUTLS_SHUT_WR);
    }
    shutdown(channel->descriptor, SHUT_WR);
}

/* -- Receiving -- */

/* Reads in a loop, because gnutls_record_recv returns at most one record. */
static bool receive_records(struct grpc_channel *channel, char *bytes, size_t capacity, size_t *out_size) {
    while (*out_size < capacity) {
        ssize_t size = gnutls_record_recv(channel->session, bytes + *out_size, capacity - *out_size);
        if (size == GNUTLS_E_AGAIN) {
            channel->readable = false;
            return true;
        }
        if (size > 0) {
            *out_size += (size_t)size;
        } else if (size != GNUTLS_E_INTERRUPTED) {
            return *out_size > 0; /* The next call detects the end of the stream again. */
        }
    }
    return true;
}

bool grpc_channel_receive(struct grpc_channel *channel, char *bytes, size_t capacity, size_t *out_size) {
    *out_size = 0;
    if (channel->session != NULL) {
        return receive_records(channel, bytes, capacity, out_size);
    }
    ssize_t size = recv(channel->descriptor, bytes, capacity, MSG_DONTWAIT);
    if (size <= 0) {
        channel->readable = size < 0 && errno == EINTR;
        return size < 0 && (errno == EAGAIN || errno == EINTR);
    }
    /* A short read has emptied the socket. After a hang-up the channel stays readable, because epoll does not report the
     * hang-up again. */
    channel->readable = (size_t)size == capacity || channel->hung_up;
    *out_size = (size_t)size;
    return true;
}
