/* Keeps the hashes of passwords and the token key out of /v1/log, /v1/watch and the audit log. */
#ifndef RAFTD_API_SECRETS_H
#define RAFTD_API_SECRETS_H

#include "api/http/internal.h"

/* Returns true if the command changes etcd's users or roles, or whether they apply. */
bool secrets_is_auth_command(const struct api *api, struct json_span command);
/* Returns the command without its secret. The result may borrow from `scratch`, an empty writer that the caller discards.
 */
struct json_span secrets_hide(const struct api *api, struct json_span command, struct json_writer *scratch);

#endif
