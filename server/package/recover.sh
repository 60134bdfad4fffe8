#!/usr/bin/env bash
# Makes a new cluster of docker-compose.yml from one survivor, after a majority has lost its volumes: server/package/recover.sh nodeN [-p PROJECT].
# Further arguments go to compose. It keeps the earlier data of all nodes in the volume `backups`. If it is interrupted, run it again.
set -euo pipefail
scripts=$(dirname "$(realpath "$0")")
# shellcheck source=server/package/compose.sh
. "$scripts/compose.sh"

[[ ${1:-} == node[1-5] ]] || fail "usage: server/package/recover.sh nodeN [-p PROJECT]"
survivor=$1
open_project "$scripts" "${@:2}"
[[ ${nodes[*]} == *$survivor* ]] || fail "the cluster has no $survivor, only ${nodes[*]}"
old=/backups/before-recover-$(date -u +%Y%m%dT%H%M%SZ)
others=()
for node in "${nodes[@]}"; do
    [ "$node" = "$survivor" ] || others+=("$node")
done

reject() { # CAUSE: starts the containers that ran before.
    [ -z "$running" ] || xargs docker start <<<"$running" >/dev/null
    fail "$1. No data was changed"
}

# Rejects a recovery that would lose writes needlessly. Sets `voters` to their number in the survivor's log.
check_survivor() { # REPORT_OF_THE_SURVIVOR
    local own=$1 report node members newest=$survivor newest_report=$1 holders=0
    { has_log "$own" && members=$(list_voters "$own"); } || reject "$survivor has no data to recover"
    voters=$(wc -w <<<"$members")
    for node in "${nodes[@]}"; do
        report=$own
        [ "$node" = "$survivor" ] || report=$(describe_node "$node" 2>/dev/null) || continue
        shares_log "$report" "$own" || continue
        [[ " $members " != *" ${node#node} "* ]] || holders=$((holders + 1))
        if has_newer_log "$report" "$newest_report"; then
            newest=$node newest_report=$report
        fi
    done
    ((voters == 1 || holders <= voters / 2)) || reject "a majority still has its data, so start it: ${compose[*]} up -d"
    [ "$newest" = "$survivor" ] || reject "$newest has a newer log than $survivor, so recover $newest"
}

running=$("${compose[@]}" ps -q "${nodes[@]}" | xargs docker inspect -f '{{if .State.Running}}{{.Id}}{{end}}' 2>/dev/null | xargs) || running=
for container in $running; do
    ! is_ready "$container" || fail "the cluster serves, so it needs no recovery. To recover it anyway, stop it first: ${compose[*]} stop ${nodes[*]}"
done
check_backups_volume "$survivor"
check_start "$survivor" RAFTD_RESTORE= || fail "$survivor would not start, so nothing was changed"
if [ -n "$running" ]; then
    if report=$(describe_node "$survivor"); then
        check_survivor "$report"
    elif [ -z "$(find_running_container "$survivor")" ]; then
        reject "the data of $survivor cannot be read"
    fi
fi
"${compose[@]}" stop "${nodes[@]}"
# Only the files of stopped nodes can be verified, and read without a token.
report=$(describe_node "$survivor") || reject "the data of $survivor cannot be read"
check_survivor "$report"
# shellcheck disable=SC2016 # The container's shell expands the variables.
run_in "$survivor" 'mkdir -p "${1%/*}" && cp -a "$RAFTD_DATA_DIR" "$1" && sync -f "$1"' "$old/$survivor" </dev/null ||
    reject "cannot copy the data of $survivor to the volume backups"
if ((voters > 1)); then # Otherwise an interrupted run has recovered it.
    run_in "$survivor" 'raftd recover --yes >/dev/null' </dev/null || reject "$survivor was not recovered"
fi
"${compose[@]}" rm --force "${nodes[@]}"

# A recovered node admits only the nodes of its own --cluster list. The added nodes have none, so their state goes through a backup.
if [[ $survivor == node[45] ]]; then
    "${compose[@]}" up -d --no-deps "$survivor"
    wait_until_ready "$old" "$survivor"
    "${compose[@]}" stop "$survivor"
    run_in "$survivor" "raftd replay --output $old/recovered.snapshot" </dev/null
    "$scripts/restore.sh" "$old/recovered.snapshot" "${@:2}"
else
    move_data "$old" "${others[@]}"
    "${compose[@]}" up -d --no-deps "${nodes[@]}"
    wait_until_ready "$old" "${nodes[@]}"
fi
report_success "recovered the cluster from $survivor" "$old"
