/* The operations on a service's process. plugin/exec_service.c implements them with pipes, and tests in memory. */
#ifndef RAFTD_MACHINE_DRIVER_H
#define RAFTD_MACHINE_DRIVER_H

#include "server/json/json.h"
#include "server/machine/program_message.h"

/* Each function returns NULL or false with a message if it fails. The process is then only good for `end`. */
struct service_driver {
    /* Starts a process from the program's current files, and exchanges hello. */
    void *(*start)(struct program_message *out_message);
    /* Sends a request. The response is a scanned object, which is borrowed until the next call. */
    bool (*call)(void *process, struct json_span request, uint32_t deadline_ms, struct json_span *out_response,
                 struct program_message *out_message);
    /* Checks that an idle process still runs. */
    bool (*poll)(void *process, struct program_message *out_message);
    void (*end)(void *process);
};

#endif
