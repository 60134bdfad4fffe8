/* Opens the certificates that the options name. */
#ifndef RAFTD_CERTIFICATES_H
#define RAFTD_CERTIFICATES_H

#include "server/access/tls_policy.h"
#include "server/options/options.h"

/* Zero-initialize to begin. It must not move while it is open. */
struct certificates {
    struct tls *list[TLS_USES]; /* Owned; NULL: there is none for that use. */
    struct tls_policy client_policy;
    struct tls_policy peer_policy;
};

/* Returns false with a message that names the file or option; the caller must still close `certificates`. `is_alone` means
 * that no other node is known. `options` and `diagnostics` are borrowed until then. */
bool certificates_open(struct certificates *certificates, const struct options *options, bool is_alone,
                       const struct diagnostics *diagnostics, struct tls_message *out_message);
void certificates_close(struct certificates *certificates);

/* Returns the files for requests to other nodes, or NULL if these use no TLS. */
const struct tls_files *certificates_for_requests(const struct certificates *certificates, const struct options *options);

#endif
