/* Tests the creation of the gRPC server without memory or descriptors. */
#include "api/grpc/grpc.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <dlfcn.h>
#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <sys/epoll.h>

enum resource { RESOURCE_NONE, RESOURCE_DESCRIPTOR, RESOURCE_CALLBACKS, RESOURCE_OPTIONS, RESOURCE_COUNT };

static enum resource missing;

int epoll_create1(int flags) {
    if (missing == RESOURCE_DESCRIPTOR) {
        errno = EMFILE;
        return -1;
    }
    int (*real)(int);
    *(void **)&real = dlsym(RTLD_NEXT, "epoll_create1");
    return real(flags);
}

int nghttp2_session_callbacks_new(nghttp2_session_callbacks **callbacks_ptr) {
    int (*real)(nghttp2_session_callbacks **);
    *(void **)&real = dlsym(RTLD_NEXT, "nghttp2_session_callbacks_new");
    *callbacks_ptr = NULL;
    return missing == RESOURCE_CALLBACKS ? NGHTTP2_ERR_NOMEM : real(callbacks_ptr);
}

int nghttp2_option_new(nghttp2_option **option_ptr) {
    int (*real)(nghttp2_option **);
    *(void **)&real = dlsym(RTLD_NEXT, "nghttp2_option_new");
    *option_ptr = NULL;
    return missing == RESOURCE_OPTIONS ? NGHTTP2_ERR_NOMEM : real(option_ptr);
}

START_TEST(server_is_created_only_with_all_of_its_resources) {
    struct harness *harness = harness_begin();
    missing = (enum resource)_i;
    struct grpc *grpc = grpc_create(harness->api, NULL);
    missing = RESOURCE_NONE;
    ck_assert_int_eq(grpc != NULL, _i == RESOURCE_NONE);
    grpc_destroy(grpc);
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, server_is_created_only_with_all_of_its_resources, RESOURCE_NONE, RESOURCE_COUNT);
}

CHECK_MAIN(add_tests)
