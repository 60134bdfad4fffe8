#include "server/common/diagnostics.h"
#include "server/common/line_writer.h"

#include "tests/support/check_main.h"

#include <fcntl.h>
#include <inttypes.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Somebody who takes a line when the test lets him. */
struct reader {
    sem_t asks; /* The writer has a line for it. */
    sem_t may_take;
    sem_t released;
    bool fails;
    char text[4096]; /* The writer's until it is drained. */
    size_t size;
};

static bool take(void *context, const char *line, size_t size) {
    struct reader *reader = context;
    sem_post(&reader->asks);
    sem_wait(&reader->may_take);
    if (reader->fails) {
        return false;
    }
    if (reader->size + size < sizeof reader->text) {
        memcpy(reader->text + reader->size, line, size);
        reader->size += size;
    }
    return true;
}

static bool take_count(void *context, uint64_t count) {
    struct reader *reader = context;
    if (!reader->fails) {
        reader->size +=
            (size_t)snprintf(reader->text + reader->size, sizeof reader->text - reader->size, "(%" PRIu64 " lost)", count);
    }
    return !reader->fails;
}

static void release(void *context) {
    struct reader *reader = context;
    sem_post(&reader->released);
}

static struct line_writer *begin(struct reader *reader) {
    *reader = (struct reader){.size = 0};
    sem_init(&reader->asks, 0, 0);
    sem_init(&reader->may_take, 0, 0);
    sem_init(&reader->released, 0, 0);
    const struct line_writer_sink sink = {reader, take, take_count, release};
    struct line_writer *writer = line_writer_open(&sink);
    ck_assert_ptr_nonnull(writer);
    return writer;
}

static void let_take(struct reader *reader, size_t lines) {
    for (size_t i = 0; i < lines; i++) {
        sem_post(&reader->may_take);
    }
}

START_TEST(lines_come_in_order_and_those_left_at_the_end_too) {
    struct reader reader;
    struct line_writer *writer = begin(&reader);
    ck_assert(line_writer_put(writer, "a\n", 2));
    let_take(&reader, 1);
    ck_assert(line_writer_drain(writer, 10000));
    ck_assert_str_eq(reader.text, "a\n");
    let_take(&reader, 2);
    ck_assert(line_writer_put(writer, "b\n", 2));
    ck_assert(line_writer_put(writer, "c\n", 2));
    line_writer_close(writer);
    ck_assert_str_eq(reader.text, "a\nb\nc\n");
    ck_assert_int_eq(sem_trywait(&reader.released), 0);
}
END_TEST

START_TEST(nobody_waits_and_what_found_no_room_is_counted_where_it_is_missing) {
    struct reader reader;
    struct line_writer *writer = begin(&reader);
    static const char large[LINE_WRITER_BYTES_MAX / 2];
    ck_assert(line_writer_put(writer, "a\n", 2));
    ck_assert_int_eq(sem_wait(&reader.asks), 0); /* From here on it takes nothing else. */
    ck_assert(line_writer_put(writer, large, sizeof large));
    ck_assert(!line_writer_put(writer, large, sizeof large));
    ck_assert(!line_writer_put(writer, "b\n", 2)); /* There would be room: but then the count stood elsewhere. */
    ck_assert(!line_writer_drain(writer, 1));
    let_take(&reader, 2);
    ck_assert(line_writer_drain(writer, 10000));
    let_take(&reader, 1);
    ck_assert(line_writer_put(writer, "c\n", 2));
    line_writer_close(writer);
    ck_assert_str_eq(reader.text, "a\n(2 lost)c\n");
}
END_TEST

START_TEST(what_could_not_be_written_is_told_before_the_next_line_that_is) {
    struct reader reader;
    struct line_writer *writer = begin(&reader);
    reader.fails = true;
    let_take(&reader, 2);
    line_writer_put(writer, "a\n", 2);
    line_writer_put(writer, "b\n", 2);
    ck_assert(line_writer_drain(writer, 10000));
    reader.fails = false;
    let_take(&reader, 1);
    line_writer_put(writer, "c\n", 2);
    line_writer_close(writer);
    ck_assert_str_eq(reader.text, "(2 lost)c\n");
}
END_TEST

START_TEST(who_never_takes_a_line_is_left_behind) {
    static struct reader reader; /* Outlives the owner. */
    struct line_writer *writer = begin(&reader);
    line_writer_put(writer, "a\n", 2);
    line_writer_close(writer);
    ck_assert_int_ne(sem_trywait(&reader.released), 0);
    let_take(&reader, 1);
    sem_wait(&reader.released);
}
END_TEST

START_TEST(diagnostics_go_on_while_their_reader_stands_still) {
    int ends[2];
    char bytes[8192];
    ck_assert_int_eq(pipe(ends), 0);
    fcntl(ends[1], F_SETPIPE_SZ, 4096);
    struct diagnostics diagnostics = {.descriptor = ends[1], .level = DIAGNOSTICS_INFO, .node_id = 1};
    diagnostics_open(&diagnostics);
    ck_assert_ptr_nonnull(diagnostics.writer);
    for (int i = 0; i < 10000; i++) {
        diagnostics_write(&diagnostics, DIAGNOSTICS_INFO, "raft", "line %d", i);
    }
    ck_assert_int_eq(fcntl(ends[0], F_SETFL, O_NONBLOCK), 0);
    bool told = false;
    ssize_t size = 0;
    while (!told) {
        size = read(ends[0], bytes, sizeof bytes - 1);
        bytes[size > 0 ? size : 0] = '\0';
        told = strstr(bytes, "warning diagnostics ") != NULL && strstr(bytes, " lines are missing here") != NULL;
    }
    diagnostics_close(&diagnostics);
    close(ends[0]);
    close(ends[1]);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, lines_come_in_order_and_those_left_at_the_end_too);
    tcase_add_test(tcase, nobody_waits_and_what_found_no_room_is_counted_where_it_is_missing);
    tcase_add_test(tcase, what_could_not_be_written_is_told_before_the_next_line_that_is);
    tcase_add_test(tcase, who_never_takes_a_line_is_left_behind);
    tcase_add_test(tcase, diagnostics_go_on_while_their_reader_stands_still);
}

CHECK_MAIN(add_tests)
