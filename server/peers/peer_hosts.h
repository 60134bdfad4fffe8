/* Decides whether a certificate belongs to a member, where certificates name hosts and not nodes. One authority often signs
 * the certificates of clients too, so its signature is not enough: the certificate must be valid for the host in the
 * member's URL.
 *
 * A node that was down may not know the leader's URL, and only the leader would send it. So after a mismatch, the node
 * fetches the configurations of the members that it knows, and accepts the URLs in the newest for a while. */
#ifndef RAFTD_PEER_HOSTS_H
#define RAFTD_PEER_HOSTS_H

#include "server/access/certificate_identity.h"
#include "server/peers/peers.h"

enum {
    PEER_HOSTS_FETCH_MS = 2000, /* Timeout of a fetch, and the minimum interval between fetches. */
    PEER_HOSTS_KEPT_MS = 60000  /* Time for which a fetched configuration counts. */
};

struct peer_hosts;

/* `peers` and `own_url` are borrowed. `initial_cluster` is a list of NAME=URL with commas, or NULL. */
struct peer_hosts *peer_hosts_create(struct peers *peers, const char *own_url, const char *initial_cluster);
/* Cancels the fetches in progress. Does nothing if `hosts` is NULL. */
void peer_hosts_destroy(struct peer_hosts *hosts);

/* Returns true if the certificate is valid for the host in `url`, a member's URL. Returns false if `url` is NULL. */
bool peer_hosts_match_url(struct certificate_identity *certificate, const char *url);

/* Returns true if the certificate is valid for the host of member `id` in `members`, the node's configuration, or in the
 * fetched one. If `id` is 0, any member will do, and so will any of the initial cluster. A mismatch starts a fetch. */
bool peer_hosts_match(struct peer_hosts *hosts, struct certificate_identity *certificate, raft_node_id id,
                      const struct members *members, uint64_t now_ms);

/* Returns true if a node outside the cluster may send the message: a probe, with a certificate for any host, or its own
 * request to join, with a certificate for the URL in it. */
bool peer_hosts_is_applicant(struct certificate_identity *certificate, const struct message_request *message);

#endif
