/* Any bytes as the file `downtimes`. The absences that a node reads must be in order, and the next start must find them
 * again, with one more downtime. */
#include "tests/fuzz/check_here.h"

#include "server/disk/absences.h"
#include "storage/directory.h"

#include <limits.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

constexpr uint64_t WALL_MS = 1767225600000;
constexpr uint64_t START_MS = 5000; /* On the reactor's clock, in both runs. */
constexpr int64_t RUN_MS = 1000;
constexpr int64_t RESTART_MS = 60000; /* From the first start to the second. */

static char directory[] = "/tmp/raftd-downtimes-XXXXXX";
static char path[PATH_MAX];

static void remove_directory(void) {
    (void)unlink(path);
    (void)rmdir(directory);
}

static void write_file(const uint8_t *data, size_t size) {
    if (path[0] == '\0') {
        ck_assert(mkdtemp(directory) != nullptr && atexit(remove_directory) == 0);
        (void)snprintf(path, sizeof path, "%s/%s", directory, DIRECTORY_DOWNTIMES);
    }
    (void)unlink(path); /* Truncation would make ext4 flush the file. */
    FILE *file = fopen(path, "w");
    ck_assert(file != nullptr && fwrite(data, 1, size, file) == size && fclose(file) == 0);
}

static void check_order(const struct absences *absences, uint64_t wall_ms) {
    int64_t last_ms = (int64_t)START_MS - (int64_t)wall_ms;
    ck_assert(absences->count <= ABSENCES_MAX && absences->since_ms >= last_ms && absences->since_ms <= absences->now_ms);
    for (const struct absence *absence = absences->list; absence < absences->list + absences->count; absence++) {
        ck_assert(absence->kind >= ABSENCE_DOWN && absence->kind <= ABSENCE_NO_MAJORITY);
        ck_assert(last_ms <= absence->from_ms && absence->from_ms <= absence->to_ms && absence->to_ms <= absences->now_ms);
        last_ms = absence->to_ms;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct absence_voters voters = {{1, 2, 3}};
    static struct absences first, second;
    write_file(data, size);
    absences_open(&first, directory, &voters, WALL_MS, START_MS);
    check_order(&first, WALL_MS);
    absences_record(&first, &(struct absence_sample){.is_leaderless = true, .is_lost = size % 2 == 0}, START_MS + RUN_MS);
    check_order(&first, WALL_MS);
    absences_close(&first, WALL_MS + RUN_MS, START_MS + RUN_MS);

    absences_open(&second, directory, &voters, WALL_MS + RESTART_MS, START_MS);
    check_order(&second, WALL_MS + RESTART_MS);
    const size_t dropped = first.count == ABSENCES_MAX;
    ck_assert_msg(second.count == first.count + 1 - dropped, "a restart loses absences");
    for (size_t i = dropped; i < first.count; i++) {
        const struct absence *before = &first.list[i], *after = &second.list[i - dropped];
        ck_assert_msg(after->kind == before->kind && after->from_ms == before->from_ms - RESTART_MS &&
                          after->to_ms == before->to_ms - RESTART_MS &&
                          memcmp(&after->voters, &before->voters, sizeof after->voters) == 0,
                      "a restart changes an absence");
    }
    absences_close(&second, WALL_MS + RESTART_MS, START_MS);
    return 0;
}
