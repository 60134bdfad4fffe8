/* The property of `keys` (server/machine/machine.h): it covers all that a request changes or reveals.
 *
 * Two states hold the same keys within a limited client's prefixes, and different keys and values outside them. The client
 * sends random requests. Each one that `keys` and prefixes_cover allow must give the same result in both states, and must
 * leave every key outside the writable prefixes as it was, with its expiry time. */
#ifndef RAFTD_TESTS_PROPERTIES_KEYS_H
#define RAFTD_TESTS_PROPERTIES_KEYS_H

/* The seed also selects the prefixes and the feature level. */
void check_hashmap_keys(unsigned seed);
void check_etcd_keys(unsigned seed);

#endif
