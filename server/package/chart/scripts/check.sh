#!/usr/bin/env bash
# Runs before Helm changes anything. Refuses a change that would stop the cluster, and removes the members whose pods will be deleted.
# It needs a leader only for that removal, so that it blocks no repair. Its arguments are the nodes' new options.
# shellcheck source=server/package/chart/scripts/common.sh
. /etc/raftd/scripts/common.sh

refuse() { # CAUSE
    fail "Refused: $1."
}

# The nodes may run with another scheme than the new values have. The request has no token, so it needs no authority.
is_serving() {
    curl --silent --fail --insecure --noproxy '*' --max-time 5 --output /dev/null "$(from_state scheme)://${service_url#*//}/readyz"
}

check_settings() {
    [ "$(from_state machine)" = "$(machine_kind)" ] ||
        refuse "the cluster's state machine is $(from_state machine), and cannot change to $(machine_kind). Install another release"
    [ "$(from_state scheme)" = "$CLUSTER_SCHEME" ] ||
        refuse "the cluster uses $(from_state scheme), and TLS can be turned on or off only by a restore (docs/kubernetes.md#turn-tls-on-or-off)"
}

# Blocks neither a rollback nor the repair of a cluster that does not serve.
check_options() { # RAFTD_NAME=VALUE...
    local error
    [ -n "${IS_UPGRADE:-}" ] && is_serving || return 0
    error=$(bash /etc/raftd/scripts/dry-run.sh "$@") || return 0
    [ -z "$error" ] || refuse "the nodes cannot start with these values, so nothing was changed. $error"
}

shrink() {
    local members response deadline=$((SECONDS + 60))
    while true; do
        if members=$(get_members); then
            (($(highest_id "$members") > REPLICAS)) || return 0
            echo "removing the members above node $REPLICAS"
            response=$(remove_extra_members "$members") && return 0
            [[ $response != *'"code":"conflict"'* ]] || deadline=0
            cause=$(jq -r .detail <<<"$response" 2>/dev/null) || true
        else
            (($(from_state members) > REPLICAS)) || return 0
            cause="no leader responds that could remove the other members. First repair the cluster, with replicaCount=$(from_state members)"
        fi
        ((SECONDS < deadline)) || refuse "the cluster cannot shrink to replicaCount=$REPLICAS: ${cause:-the leader does not respond}"
        sleep 2
    done
}

[ ! -e /etc/raftd/client/state.json ] || state=$(</etc/raftd/client/state.json)
if [ -z "$(from_state members)" ]; then
    echo "no cluster has existed yet"
elif is_restore_requested; then
    ! is_serving || refuse "restore.id=$RESTORE_ID is new, but the cluster still serves. Clear restore.id and restore.from"
    [ "$RESTORE_FROM" = nothing ] || ((REPLICAS >= $(from_state members))) ||
        refuse "the pods that would be deleted may have the newest data. Restore with replicaCount=$(from_state members), and shrink afterwards"
else
    check_settings
    check_options "$@"
    shrink
fi
