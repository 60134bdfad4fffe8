#include "server/machine/plugin/exec_service.h"

#include "server/machine/plugin/exec_process.h"
#include "server/machine/service/driver.h"
#include "server/machine/service/service_state.h"

static const char *program_command;
static const struct exec_hello *first_hello;
static struct program *first_program; /* NULL once a node has taken it. */

static void *start_process(struct program_message *out_message) {
    struct program *program = first_program;
    struct exec_hello hello;
    first_program = NULL;
    return program != NULL ? program : exec_process_launch(program_command, first_hello, &hello, out_message);
}

static bool call_process(void *program, struct json_span request, uint32_t deadline_ms, struct json_span *out_response,
                         struct program_message *out_message) {
    return program_ask(program, &request, 1, deadline_ms, out_response, out_message);
}

static bool poll_process(void *program, struct program_message *out_message) {
    return program_check_idle(program, out_message);
}

static void end_process(void *program) {
    program_end(program);
}

const struct machine *exec_service_open(const char *command, struct program *first_take, const struct exec_hello *hello,
                                        struct json_span operations) {
    static const struct service_driver driver = {start_process, call_process, poll_process, end_process};
    program_command = command;
    first_hello = hello;
    first_program = first_take;
    return service_state_open(hello->name, &driver, operations);
}
