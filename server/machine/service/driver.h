/* The operations on a service's process. plugin/exec_service.c implements them with pipes, and tests in memory. */
#ifndef RAFTD_MACHINE_DRIVER_H
#define RAFTD_MACHINE_DRIVER_H

#include "server/json/json.h"
#include "server/machine/program_message.h"

enum driver_start { DRIVER_STARTING, DRIVER_READY, DRIVER_FAILED };

/* A function that fails sets the message. The process is then only good for the last three. */
struct service_driver {
    /* Starts a process from the program's current files, without waiting for it. Returns NULL if that fails. */
    void *(*start)(struct program_message *out_message);
    /* Checks, without waiting, whether a new process has responded to hello. */
    enum driver_start (*check_start)(void *process, struct program_message *out_message);
    /* Sends a request. The response is a scanned object, which is borrowed until the next call. */
    bool (*call)(void *process, struct json_span request, uint32_t deadline_ms, struct json_span *out_response,
                 struct program_message *out_message);
    /* Checks that an idle process still runs. */
    bool (*poll)(void *process, struct program_message *out_message);
    /* Returns true if the process has not read all of the last request. */
    bool (*has_unread_input)(void *process);
    /* Returns the duration of the last `call`, without any time in which this node stood still. */
    uint32_t (*read_wait_ms)(void *process);
    void (*end)(void *process);
    uint64_t first_start_ms; /* The duration of the first start, which precedes the node. */
};

#endif
