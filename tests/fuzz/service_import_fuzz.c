/* The snapshot of a Machine is rejected with a reason, or becomes a state that survives a service's own snapshot. */
#include "tests/fuzz/check_here.h"

#include "server/machine/plugin/service_import.h"
#include "server/machine/service/service_state.h"
#include "tests/unit/server/machine/driver.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(struct driver *imported) {
    struct driver loaded = driver_create(imported->machine);
    struct bytes first = driver_snapshot(imported);
    ck_assert_msg(driver_restore(&loaded, first.data, first.size, first.size), "the converted state cannot be loaded");
    struct bytes second = driver_snapshot(&loaded);
    ck_assert(bytes_equal(&first, &second));
    ck_assert(loaded.machine->due(loaded.state) == loaded.machine->due(imported->state));
    bytes_free(&first);
    bytes_free(&second);
    driver_destroy(&loaded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct driver driver = driver_create(service_state_open("fuzz", NULL, (struct json_span){0}));
    struct source source = {.data = (const char *)data, .size = size, .step = 61};
    const bool is_read = service_import_read(driver.state, source_input(&source), bytes_output(&driver.why));
    ck_assert(is_read == (driver.why.size == 0));
    if (is_read) {
        check_round_trip(&driver);
    }
    driver_destroy(&driver);
    return 0;
}
