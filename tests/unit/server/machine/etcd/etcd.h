/* Helpers for the tests of the state machine `etcd`. Keys in base64: a is YQ==, b is Yg==, c is Yw==, d is ZA==. */
#ifndef RAFTD_TESTS_MACHINE_ETCD_H
#define RAFTD_TESTS_MACHINE_ETCD_H

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#define PUT(key, value)  "{\"put\":{\"key\":\"" key "\",\"value\":\"" value "\"}}"
#define RANGE(rest)      "{\"range\":{" rest "}}"
#define DELETE(rest)     "{\"deleterange\":{" rest "}}"
#define TXN(rest)        "{\"txn\":{" rest "}}"
#define KEY(key)         "\"key\":\"" key "\""
#define ALL              "\"key\":\"AA==\",\"range_end\":\"AA==\""
#define HEADER(revision) "\"header\":{\"revision\":\"" revision "\"}"
#define AT(revision)     "{" HEADER(revision) "}"
#define KV(key, create, mod, version, value)                                                                               \
    "{\"key\":\"" key "\",\"create_revision\":\"" create "\",\"mod_revision\":\"" mod "\",\"version\":\"" version          \
    "\",\"value\":\"" value "\"}"

#define COMPACTED "{\"error\":\"etcdserver: mvcc: required revision has been compacted\",\"code\":11}"
#define FUTURE    "{\"error\":\"etcdserver: mvcc: required revision is a future revision\",\"code\":11}"
#define NO_LEASE  "{\"error\":\"etcdserver: requested lease not found\",\"code\":5}"
#define NO_KEY    "{\"error\":\"etcdserver: key not found\",\"code\":3}"

static inline struct driver etcd_driver(void) {
    return driver_create(machine_etcd());
}

/* Returns a driver at the feature level `level`, which must be at least 1. */
static inline struct driver etcd_driver_at(uint32_t level) {
    struct driver etcd = etcd_driver();
    for (uint32_t i = 1; i <= level; i++) {
        etcd.machine->raise(etcd.state, i, ++etcd.index);
    }
    return etcd;
}

#endif
