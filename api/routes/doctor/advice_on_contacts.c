/* The advice on the links between nodes, and on their tokens and certificates. {text} lists the callers that fail, and
 * {other} is one of them. */
#include "api/routes/doctor/advice.h"

#define CHECK_NAME    "check each name server in /etc/resolv.conf, or add the name to /etc/hosts"
#define CHECK_ROUTE   "on {text}: check host name, firewall and route"
#define MEMBER_UPDATE .command = "etcdctl member update {hex_id} --peer-urls URL", .is_template = true
#define OR_REPLACE    .or_replace = true, .remark = "or replace it, by starting a new node with its ID and {--replace}"
#define MOVE_IF(when) .condition = when ", " IN_SECRETS, .command = "raftd-bundle {id}=HOST --install", .is_template = true
#define KEEP_MACHINE  .condition = "to keep its machine, " IN_SECRETS, .command = "raftd-bundle {id}={authority} --install"

static const struct advice_row rows[] = {
    /* -- Members that cannot be called, under Helm -- */

    {FOR(finding_member_silent), .on = HELM, .with = IN_CONTACT},
    {.command = "{other.raftd} health {url}", .remark = "if this keeps failing, " POD_NETWORK},

    {FOR(finding_member_silent), .on = HELM},
    {.command = "{status}", .remark = "its events show why it does not run"},
    {.words = "if it is ready, " POD_NETWORK},
    {.condition = "if it keeps crashing", .command = "{log}"},
    {.condition = "if it hangs", .command = "{restart}"},
    {.with = LONG_SILENT | REPLACEABLE,
     .condition = "if its machine or its data is lost for good",
     .command = "{rebuild}",
     .remark = DELETES_VOLUME},

    {FOR(finding_advertise_unreachable), .on = HELM},
    {FOR(finding_partly_unreachable), .on = HELM},
    {.command = "{other.raftd} health {url}", .remark = POD_NETWORK},

    {FOR(finding_other_cluster), .on = HELM},
    {.without = ELSEWHERE, .command = "{status}", .remark = "another pod may have its old address; " POD_NETWORK},
    {.with = ELSEWHERE, .command = "{doctor}", .remark = "is that cluster in use? Its data may be newer"},
    {.with = ELSEWHERE | REPLACEABLE,
     .without = IN_CONTACT | LEADS_ELSEWHERE,
     .condition = "only if that data is old",
     .command = "{rebuild}",
     .remark = DELETES_VOLUME},

    {FOR(finding_loopback_name), .on = HELM},
    {FOR(finding_loopback_listener), .on = HELM},
    {.command = "{status}", .remark = POD_NETWORK},

    /* -- A wrong address -- */

    /* A bundle derives --advertise from the host name. */
    {FOR(finding_member_silent), .on = BUNDLE, .cause = ONLY_FOLLOWS},
    {FOR(finding_advertise_unreachable), .on = BUNDLE, .cause = ADDRESS_WRONG},
    {FOR(finding_advertise_unreachable), .on = BUNDLE, .cause = NEW_URL_FAILS},
    {FOR(finding_other_cluster), .on = BUNDLE, .cause = ADDRESS_WRONG},
    {FOR(finding_other_cluster), .on = BUNDLE, .cause = URL_MISLEADS},
    {.condition = "if this lasts, check that DNS and the firewall let {url} lead to {node}; its data is not the cause"},
    {MOVE_IF("if it needs another host name")},
    {.words = "then, on HOST", .command = "{restart}"},

    {FOR(finding_member_silent), .on = ETCD, .cause = ONLY_FOLLOWS},
    {FOR(finding_advertise_unreachable), .on = ETCD, .cause = ADDRESS_WRONG},
    {FOR(finding_other_cluster), .on = ETCD, .cause = ADDRESS_WRONG},
    {FOR(finding_other_cluster), .on = ETCD, .cause = URL_MISLEADS},
    {MEMBER_UPDATE, .remark = "where the others reach it; or correct its --listen-peer-urls"},

    {FOR(finding_member_silent), .cause = ONLY_FOLLOWS},
    {.command = "{self.doctor}", .remark = "again in a few seconds"},
    {.words = "if nothing changes, give {node} an --advertise address that the others reach"},

    {FOR(finding_advertise_unreachable), .on = PLAIN, .cause = ADDRESS_WRONG},
    {FOR(finding_other_cluster), .on = PLAIN, .cause = ADDRESS_WRONG},
    {.command = "raftd --listen 0.0.0.0:PORT --advertise {scheme}://NAME-THAT-OTHERS-REACH:PORT ...",
     .is_template = true,
     .remark = "start {node} again with these"},

    {FOR(finding_advertise_unreachable), .cause = NEW_URL_FAILS},
    {.words = "correct --advertise or --listen of {node}, or else DNS or the firewall"},

    {FOR(finding_other_cluster), .cause = URL_MISLEADS},
    {.words = "start {node} again with its own address in --advertise or --cluster; do not move any data"},

    {FOR(finding_member_moved), .with = DROPS_TLS},
    {.words = "restart {node} with {url} in --listen-peer-urls and --initial-advertise-peer-urls"},

    {FOR(finding_member_moved)},
    {.condition = "if it has moved",
     .command = "etcdctl --endpoints {other.client_url} member update {hex_id} --peer-urls {given_url}"},
    {.words = "otherwise restart it with the listed URL in --listen-peer-urls"},

    {FOR(finding_loopback_name)},
    {.words = "listen on 0.0.0.0, or remove the name from 127.0.1.1 in /etc/hosts"},

    {FOR(finding_loopback_listener)},
    {.on = PLAIN | BUNDLE | COMPOSE,
     .words = "restart it with 0.0.0.0 in --listen, unless a local proxy forwards their requests"},
    {.on = ETCD, .words = "restart it with 0.0.0.0 in --listen-peer-urls, unless a local proxy forwards their requests"},
    {INSTALL_OPTIONS},

    /* -- Another cluster -- */

    {FOR(finding_other_cluster), .cause = BOTH_SERVE},
    {.command = "{doctor}"},
    {.on = BY_HAND | COMPOSE,
     .remark = "decide which one is in use before you move any data away: both may have newer writes"},
    {.on = BUNDLE, .remark = "decide which one is in use before you give up any data: both may have newer writes"},

    {FOR(finding_other_cluster), .cause = FOREIGN_DATA, .with = HAS_LEADER},
    {.on = PLAIN | COMPOSE, .condition = "if that data is old", .command = "{rebuild}"},
    {.on = BUNDLE, JOIN_IF("if that data is old")},
    {.on = PLAIN | BUNDLE, .words = "otherwise correct the host name or port of {url}"},
    {.on = ETCD, ADD_AGAIN},

    {FOR(finding_other_cluster), .on = ETCD, .cause = FOREIGN_DATA, .without = HAS_URL},
    {.command = "raftd doctor CLIENT-URL",
     .is_template = true,
     .remark = "of the node at {url}: is that cluster the one in use?"},

    {FOR(finding_other_cluster), .cause = FOREIGN_DATA},
    {.command = "{doctor}", .remark = "is that cluster the one in use?"},

    /* -- No response -- */

    {FOR(finding_member_silent)},
    {FOR(finding_advertise_unreachable)},
    {FOR(finding_partly_unreachable)},
    {FOR(finding_other_cluster)},
    {.cause = PROBABLY_STOPPED, .purpose = "start it", .command = "{start}"},
    {.cause = PROBABLY_STOPPED, .condition = "if it stays down", .command = "{log}"},
    {.cause = PROBABLY_STOPPED, .with = ROUTE_FAILS, .condition = "if it hangs", .command = "{restart}"},
    {.cause = CONTAINER_UNNAMED, .is_local = true, .command = "{status}", .remark = "start it"},
    {.cause = CONTAINER_UNNAMED, .words = "if its container is running, fix DNS or /etc/hosts on {text}"},
    {.on = MACHINES, .with = NAME_FAILS, .command = "time getent ahosts {host}", .remark = "on {text}: " CHECK_NAME},
    {.on = IMAGES, .with = NAME_FAILS, .command = "{other.getent} ahosts {host}", .remark = "on {text}: " CHECK_NAME},
    {.on = MACHINES, .with = CALL_FAILS, .command = "curl -v {url}/healthz", .remark = CHECK_ROUTE},
    {.on = IMAGES, .with = CALL_FAILS, .command = "{other.raftd} health {url}", .remark = CHECK_ROUTE},
    {.cause = HOST_UNREACHED, .words = "if the machine is down, start it"},
    {.cause = HOST_UNREACHED, .without = NAME_FAILS, .condition = "if only raftd hangs", .command = "{restart}"},
    {.cause = PORT_SILENT, .is_local = true, .command = "{status}"},
    {.cause = PORT_SILENT, .condition = "if it does not run, or hangs", .command = "{restart}"},
    {.cause = PORT_SILENT, .words = "if it runs, check its listen address and the firewall"},
    {.cause = OTHER_MEMBER_RESPONDS, .words = "start {node} with its own data directory"},
    {.on = PLAIN | BUNDLE | COMPOSE,
     .cause = STRANGER_RESPONDS,
     .words = "correct the host name or port of {url}, or the --id of the node there"},
    {.on = ETCD,
     .cause = STRANGER_RESPONDS,
     .words = "correct the host name or port of {url}, or the options of the member there"},
    {.on = ETCD, .cause = HOST_UNREACHED, .condition = "if it has a new address", MEMBER_UPDATE},
    {.on = ETCD, .cause = PORT_SILENT, .condition = "if it has a new address", MEMBER_UPDATE},
    /* A node with damaged data exits at its start. */
    {.on = BUNDLE, .with = STOPPED | REPLACEABLE, .without = IN_CONTACT, JOIN_IF("if its log reports damaged data")},
    {.on = BY_HAND, .with = REMOVABLE, .condition = "if it is lost for good", .command = DELETE_MEMBER "{id}", OR_REPLACE},
    {.on = COMPOSE,
     .with = REMOVABLE,
     .condition = "if it is lost for good",
     .command = "{self.raftctl} members remove {id}",
     OR_REPLACE},
    {.on = BUNDLE, .with = REMOVABLE, MOVE_IF("if its machine is lost for good")},
    {.on = BUNDLE, .with = REMOVABLE, .words = "then, on HOST", .command = "raftd-node join"},
    {.on = BUNDLE, .with = REMOVABLE, .words = "or remove it", .command = "raftctl members remove {id}"},

    {FOR(finding_member_without_contact)},
    {.command = "{log}", .remark = "on both: a token or a certificate may be rejected"},

    /* {other} is the member whose name the node looks up. */
    {FOR(finding_name_lookup)},
    {.on = MACHINES, .command = "time getent ahosts {other.host}", .remark = "on its machine: " CHECK_NAME},
    {.on = COMPOSE, .command = "{getent} ahosts {other.host}", .remark = "on its machine: " CHECK_NAME},
    {.on = HELM, .command = "{getent} ahosts {other.host}", .remark = POD_NETWORK},

    /* -- Tokens and certificates -- */

    /* The node runs, so neither a restart nor its removal would help. */
    {FOR(finding_refused), .cause = TOKEN_REJECTED},
    {.on = BY_HAND | COMPOSE,
     .words = "give all nodes the same {--token-file}, which raftd reloads; while some have none, start the others with "
              "{--tokens-optional}"},
    {.on = BUNDLE, INSTALL("to give all nodes the same tokens, " IN_SECRETS)},
    {.on = HELM,
     .words = "wait a minute, until all pods have reloaded the Secret with the tokens; it must keep a peer token"},

    {FOR(finding_refused)},
    {.on = PLAIN | COMPOSE,
     .cause = CALLER_CERTIFICATE_REJECTED,
     .words = "add their authority to --tls-ca of {node}; or renew --tls-cert and --tls-key of {text}, each with its "
              "URI:raftd://node/ name; raftd reloads the files"},
    {.on = PLAIN | COMPOSE,
     .cause = OWN_CERTIFICATE_REJECTED,
     .words = "renew --tls-cert and --tls-key of {node}, for {url}, from an authority in --tls-ca of all nodes; "
              "raftd reloads the files"},
    {.on = ETCD,
     .words = "replace the rejected --peer-cert-file: it must be signed by an authority in --peer-trusted-ca-file of "
              "all members, and valid for the host in its member's peer URL; raftd reloads the files automatically"},
    {.on = BUNDLE, INSTALL("to renew the certificates, " IN_SECRETS)},
    {.on = HELM,
     .words = "renew the rejected certificate in its node's TLS Secret, from an authority that all nodes trust; " RELOADS},

    {FOR(finding_certificate_expires)},
    {.on = PLAIN | COMPOSE,
     .words = "replace the files of --tls-cert and --tls-key of {node}; if its authority expires, first add a new one to "
              "--tls-ca of all nodes; raftd reloads the files"},
    {.on = ETCD,
     .words = "replace the files of --cert-file and --peer-cert-file, with their keys, of {node}; if its authority "
              "expires, first add a new one to the trusted CA files of all nodes; raftd reloads the files"},
    {.on = BUNDLE, INSTALL("to renew the certificates, " IN_SECRETS), .remark = "no node restarts"},
    {.on = BUNDLE, .words = "if the authority expires, see docs/tls.md"},
    {.on = HELM,
     .words = "renew its TLS Secret; if its authority expires, first add a new one to the Secrets of all nodes; " RELOADS},

    {FOR(finding_tokens_differ), .on = HELM},
    {.words = "wait two minutes, until all pods have reloaded the Secret"},
    {.condition = "if this lasts, read why a pod has not loaded it", .command = "{log}"},

    /* These causes mean that the member has a bundle, whatever this node has. {text} is its host, {given_url} the new one.
     */
    {FOR(finding_tokens_differ)},
    {.cause = MACHINE_MOVES,
     .condition = "if it moves to {given_url}, " IN_SECRETS,
     .command = "raftd-bundle --install",
     .remark = "on the same machine, then restart raftd; otherwise disable raftd on {text}, "
               "and run raftd-node join on {given_url}"},
    {.cause = MACHINE_MOVES, KEEP_MACHINE},
    {.cause = MACHINE_OMITTED, .condition = "to retire it", .command = "raftctl members remove {id}"},
    {.cause = MACHINE_OMITTED, KEEP_MACHINE},
    {.cause = BUNDLE_OUTDATED, INSTALL(IN_SECRETS)},

    {FOR(finding_tokens_differ)},
    {.words = "unless that is intended, find out whose {--token-file} is current, and give it to all nodes"},
    {.condition = "if they have it, read why a node has not loaded it", .command = "{log}"},

    {FOR(finding_token_file_invalid)},
    {.is_local = true, .command = "{log}", .remark = "correct the error that its log names, before the node restarts"},
    {.on = BUNDLE, INSTALL("change tokens only " IN_SECRETS ", and run there")},

    {FOR(finding_tokens_optional), .on = HELM},
    {.command = "{log}", .remark = "the log lists clients without a token"},
    {.condition = "once all have one", .command = "{upgrade} --set env.RAFTD_TOKENS_OPTIONAL=false"},

    {FOR(finding_tokens_optional)},
    {.command = "{log} | grep tokens-optional", .remark = "its log lists clients without a token"},
    {.words = "then restart it without that option"},
    {INSTALL_OPTIONS},

    {FOR(finding_tls_optional), .on = HELM},
    {.command = "{log}", .remark = "the log lists clients without TLS"},
    {.words = "then see " HELM_GUIDE "#use-tls"},

    {FOR(finding_tls_optional)},
    {.command = "{log} | grep tls-optional", .remark = "its log lists clients without TLS"},
    {.words = "then restart it without that option"},
    {INSTALL_OPTIONS},

    {FOR(finding_open_port)},
    {.words = "listen on https with --trusted-ca-file and --peer-trusted-ca-file, or, without etcd's users, set "
              "RAFTD_TOKEN_FILE; or admit only trusted machines with a firewall"},

    {FOR(finding_audit_failed)},
    {.words = "make its audit log writable, and give it space"},
};

const struct advice_part advice_on_contacts = {rows, sizeof rows / sizeof rows[0]};
