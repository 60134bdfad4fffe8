/* Where connections come in. Each is accepted here and handed to whoever speaks what its first bytes say; nobody has read
 * them then. One that says too little waits here, for CONNECTIONS_HEAD_MS at most, and as many as may be connected: one
 * more closes the one that came first.
 *
 * Where there is no choice nobody looks: a connection goes on as soon as it is accepted. */
#ifndef RAFTD_API_DOOR_H
#define RAFTD_API_DOOR_H

#include "api/http/protocol_detection.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

struct door_guest {
    int descriptor; /* Non-blocking. Whoever takes the guest in owns it. */
    struct sockaddr_storage address;
    socklen_t address_size;
};

struct door_options {
    int listening; /* Taken over. */
    bool looks;    /* What comes first makes a difference. */
    size_t waiting_max;
    void *context;
    bool (*has_room)(void *context); /* False: new ones stay with the system. */
    /* `greeting` is GREETING_CUT for one that was not looked at, or said no more before the door was closed. */
    void (*take)(void *context, const struct door_guest *guest, enum greeting greeting);
};

struct door;

/* NULL: no epoll descriptor is to be had; the listening one is closed. */
struct door *door_open(const struct door_options *options);
/* NULL is a no-op. */
void door_destroy(struct door *door);

/* To be polled for reading; -1: closed. */
int door_descriptor(const struct door *door);
uint64_t door_timeout_ms(const struct door *door, uint64_t now_ms);
/* Accepts, looks, and hands on. */
void door_run(struct door *door, uint64_t now_ms);
/* Whoever calls from now on is refused. Those whose connection the system is still making come in: closing would reset
 * them, and they could not tell whether they were heard. */
void door_hide(const struct door *door);
/* Takes in all who have come, whatever they have said, and nobody from then on. */
void door_close(struct door *door, uint64_t now_ms);
size_t door_waiting(const struct door *door);

#endif
