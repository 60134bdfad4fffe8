#include "server/common/detached.h"

#include "tests/support/check_main.h"

#include <semaphore.h>

/* What the work has: it runs on when the test lets it. */
struct scene {
    sem_t go_on;
    sem_t woken;
    sem_t released;
    bool has_run;
};

static void run(void *context) {
    struct scene *scene = context;
    sem_wait(&scene->go_on);
    scene->has_run = true;
}

static void release(void *context) {
    struct scene *scene = context;
    sem_post(&scene->released);
}

static void wake(void *context) {
    struct scene *scene = context;
    sem_post(&scene->woken);
}

static int count_of(sem_t *semaphore) {
    int count;
    ck_assert_int_eq(sem_getvalue(semaphore, &count), 0);
    return count;
}

static struct detached *begin(struct scene *scene) {
    *scene = (struct scene){.has_run = false};
    sem_init(&scene->go_on, 0, 0);
    sem_init(&scene->woken, 0, 0);
    sem_init(&scene->released, 0, 0);
    const struct detached_work work = {
        .context = scene, .run = run, .release = release, .wake = wake, .wake_context = scene};
    struct detached *detached = detached_begin(&work);
    ck_assert_ptr_nonnull(detached);
    return detached;
}

START_TEST(its_owner_is_woken_when_it_has_run_and_lets_go) {
    struct scene scene;
    struct detached *detached = begin(&scene);
    ck_assert(!detached_wait(detached, 0));
    sem_post(&scene.go_on);
    sem_wait(&scene.woken);
    ck_assert(detached_wait(detached, 0));
    ck_assert(scene.has_run);
    ck_assert_int_eq(count_of(&scene.released), 0);
    detached_leave(detached);
    ck_assert_int_eq(count_of(&scene.released), 1);
}
END_TEST

START_TEST(it_is_waited_for) {
    struct scene scene;
    struct detached *detached = begin(&scene);
    sem_post(&scene.go_on);
    ck_assert(detached_wait(detached, 50000));
    ck_assert(scene.has_run);
    detached_leave(detached);
}
END_TEST

START_TEST(what_hangs_is_left_behind_and_ends_unheard) {
    struct scene scene;
    struct detached *detached = begin(&scene);
    ck_assert(!detached_wait(detached, 1));
    detached_leave(detached);
    ck_assert_int_eq(count_of(&scene.released), 0);
    sem_post(&scene.go_on);
    sem_wait(&scene.released);
    ck_assert(scene.has_run);
    ck_assert_int_eq(count_of(&scene.woken), 0);
    detached_leave(NULL);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, its_owner_is_woken_when_it_has_run_and_lets_go);
    tcase_add_test(tcase, it_is_waited_for);
    tcase_add_test(tcase, what_hangs_is_left_behind_and_ends_unheard);
}

CHECK_MAIN(add_tests)
