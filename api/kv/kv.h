/* /v1/kv/KEY: keys by path, for the state machines `hashmap` and `etcd` (docs/keys.md). Each request becomes one command
 * or query (dialect.h), and takes the same way as those of /v1/propose and /v1/query. */
#ifndef RAFTD_API_KV_H
#define RAFTD_API_KV_H

struct request;

void kv_handle_get(struct request *request);
void kv_handle_put(struct request *request);
void kv_handle_delete(struct request *request);

#endif
