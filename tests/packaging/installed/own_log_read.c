/* The example own_log hands over the records of one moment, whatever a write beside that removes, and does not open a file
 * that is damaged: own_log_read DIRECTORY. */
#define main own_log_main
#include "server/examples/own_log.c"
#undef main

enum { RECORDS = 9, REMOVED = 5 };

struct reader {
    void *log;
    uint64_t next;
};

static char message[LOG_STORE_MESSAGE_SIZE];

static bool write_to(void *context, size_t count, uint64_t remove_through) {
    const struct log_store_bytes piece = {"x", 1};
    struct log_store_bytes records[RECORDS];
    for (size_t i = 0; i < RECORDS; i++) {
        records[i] = piece;
    }
    const struct log_store_write write = {
        .records = records, .count = count, .first = 1, .remove_through = remove_through, .facts = piece};
    return own_log.write(context, &write, message, sizeof message);
}

static bool take(void *taker, uint64_t index, const void *bytes, size_t size) {
    struct reader *reader = taker;
    (void)bytes;
    return size == 1 && index == reader->next++ && (index != 2 || write_to(reader->log, 0, REMOVED));
}

/* Any byte but those of the last batch, which may be one that was never finished. */
static bool sees_damage(const char *directory) {
    char path[1024];
    unsigned char bytes[4096];
    uint64_t last = 0;
    snprintf(path, sizeof path, "%s/own.log", directory);
    int file = open(path, O_RDWR | O_CLOEXEC);
    size_t size = (size_t)read(file, bytes, sizeof bytes);
    for (uint64_t at = 0; at < size; at += HEAD + get(bytes + at + 8 * SIZE)) {
        last = at;
    }
    bool right = last > 0 && size < sizeof bytes;
    for (size_t at = 0; right && at < size; at++) {
        bytes[at] ^= 1;
        right = write_whole(file, bytes, size, 0);
        bytes[at] ^= 1;
        void *log = own_log.open(NULL, directory, message, sizeof message);
        right = right && (log == NULL) == (at < last) && (log != NULL || strstr(message, "own.log is damaged") != NULL);
        if (log != NULL) {
            own_log.close(log);
        }
    }
    close(file);
    return right;
}

int main(int argc, char **argv) {
    struct reader reader = {.next = 1};
    if (argc != 2 || (reader.log = own_log.open(NULL, argv[1], message, sizeof message)) == NULL ||
        !write_to(reader.log, RECORDS, 0) ||
        !own_log.read(reader.log, 1, UINT64_MAX, take, &reader, message, sizeof message)) {
        fprintf(stderr, "own_log_read: %s\n", message);
        return EXIT_FAILURE;
    }
    uint64_t next = reader.next;
    reader.next = REMOVED + 1;
    own_log.read(reader.log, 1, RECORDS - 1, take, &reader, message, sizeof message);
    own_log.close(reader.log);
    if (next != RECORDS + 1 || reader.next != RECORDS) {
        fprintf(stderr, "own_log_read: records of two moments\n");
        return EXIT_FAILURE;
    }
    if (!sees_damage(argv[1])) {
        fprintf(stderr, "own_log_read: damage is taken for a batch that was not finished\n");
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
