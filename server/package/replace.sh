#!/usr/bin/env bash
# Replaces a node of docker-compose.yml with an empty one, or adds back a removed one: server/package/replace.sh nodeN [-p PROJECT].
# Further arguments go to compose. It checks that the cluster can do without the node, and moves the node's data to the volume `backups`.
# The new node joins once the others have a leader; a node 4 or 5 also needs node 1.
set -euo pipefail
scripts=$(dirname "$0")
# shellcheck source=server/package/compose.sh
. "$scripts/compose.sh"

[[ ${1:-} == node[1-5] ]] || fail "usage: server/package/replace.sh nodeN [-p PROJECT]"
target=${1#node}
open_project "$scripts" "${@:2}"

# Sets `containers` and `reports`, by node ID.
survey_nodes() {
    local id
    for id in 1 2 3 4 5; do
        containers[id]=$(find_running_container "node$id")
        reports[id]=
        if [[ -n ${containers[id]} || "${nodes[*]} node$target" == *node$id* ]]; then
            reports[id]=$(describe_node "node$id" 2>/dev/null) || reports[id]=
        fi
    done
}

# Prints the report with the newest log in the cluster of the other nodes. If they are in several, one that serves takes precedence.
choose_report() {
    local id chosen=
    for id in 5 4 3 2 1; do
        if [ $id != "$target" ] && has_cluster_log "${reports[id]}" && { [ -z "$chosen" ] || is_ready "${containers[id]}"; }; then
            chosen=${reports[id]}
        fi
    done
    for id in 1 2 3 4 5; do
        if shares_log "${reports[id]}" "$chosen" && has_newer_log "${reports[id]}" "$chosen"; then
            chosen=${reports[id]}
        fi
    done
    echo "$chosen"
}

runs_in_cluster() { # ID: without a token, a running node has no report, and counts as a member.
    [ -n "${containers[$1]}" ] && { [[ -z ${reports[$1]} || -z $cluster ]] || shares_log "${reports[$1]}" "$cluster"; }
}

# Succeeds if the other voters are a majority. They must be ready if the target runs; otherwise their data suffices.
# Sets `missing` to those that do not count.
is_dispensable() {
    local voters id count=0 total=0
    survey_nodes
    cluster=$(choose_report)
    voters=$(list_voters "$cluster") || voters=${nodes[*]#node}
    [[ " $voters " == *" $target "* ]] || return 0
    missing=
    for id in $voters; do
        total=$((total + 1))
        [ "$id" != "$target" ] || continue
        if is_ready "${containers[id]:-}" && runs_in_cluster "$id"; then
            count=$((count + 1))
        elif ! runs_in_cluster "$target" && shares_log "${reports[id]:-}" "$cluster"; then
            count=$((count + 1))
        else
            missing+=" node$id"
        fi
    done
    ((count > total / 2))
}

# The new node gets the data of the others. After `docker compose build`, the image may have code that rejects that data.
# One node's data may be damaged, so any that passes is enough.
check_cluster_data() {
    local id status=0
    for id in 1 2 3 4 5; do
        [ $id != "$target" ] || continue
        if shares_log "${reports[id]}" "$cluster" || { [ -z "$cluster" ] && is_ready "${containers[id]}"; }; then
            ! check_start "node$id" RAFTD_RESTORE= || return 0
            status=1
        fi
    done
    return $status
}

reject() {
    local advice="A cluster of fewer than three voters needs recover.sh or restore.sh"
    [ -z "$missing" ] || advice="First start or replace:$missing. If most voters have lost their data, use recover.sh"
    [ -n "$cluster" ] || advice+=". With tokens, export RAFTCTL_TOKEN; with another project, append -p"
    fail "the cluster has no majority without node$target, so nothing was changed. $advice"
}

check_backups_volume "$1"
check_start "$1" RAFTD_REPLACE=true empty || fail "$1 would not start, so nothing was changed"
for pause in 2 4 8 none; do # The others may be electing a leader, or joining after their own replacement.
    ! is_dispensable || break
    [ $pause != none ] || reject
    echo "replace: waiting for a majority without $1" >&2
    sleep $pause
done
check_cluster_data || fail "$1 could not join, so nothing was changed"
if [[ ${nodes[*]} != *$1* ]]; then # Otherwise a plain `up` would leave the node out.
    : >>.env || fail "cannot write $PWD/.env"
    save_profile "$1" on
fi
old=/backups/before-replace-$(date -u +%Y%m%dT%H%M%SZ)
"${compose[@]}" stop "$1"
move_data "$old" "$1" || fail "cannot move the data of $1 to the volume backups, so the node stays stopped"
RAFTD_REPLACE=true "${compose[@]}" up -d --no-deps "$1"
report_success "started $1 without data" "$old"
