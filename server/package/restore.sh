#!/usr/bin/env bash
# Replaces the cluster of docker-compose.yml with a new one from a backup: server/package/restore.sh FILE [-p PROJECT]. Further arguments go to
# compose. It checks that node 1 accepts the file before it stops a node, and moves the nodes' data to the volume `backups`.
# If it is interrupted, run it again.
set -euo pipefail

fail() {
    echo "restore: $1" >&2
    exit 1
}

[[ $# -gt 0 && $1 != -* ]] || fail "usage: server/package/restore.sh FILE [-p PROJECT]"
file=$1
[[ -r $file && ! -d $file ]] || fail "cannot read the file $file"
exec 3<"$file"
cd "$(dirname "$(realpath "$0")")/../.."
compose=(docker compose)
"${compose[@]}" version >/dev/null 2>&1 || compose=(docker-compose)
compose+=("${@:2}")
copy=/backups/restore.snapshot
old=/backups/before-restore-$(date -u +%Y%m%dT%H%M%SZ)
profiles=${COMPOSE_PROFILES-$(grep -s '^COMPOSE_PROFILES=' .env || true)} # A cluster that has grown has a profile for each further node.
read -ra nodes <<<"node1 node2 node3 $(grep -o 'node[45]' <<<"$profiles" | xargs)"

run_in() { # SERVICE SCRIPT ARGUMENT...: runs a shell script in a temporary container with the service's volumes.
    "${compose[@]}" run --rm --no-deps -T "$1" sh -ec "$2" sh "${@:3}"
}

reject() {
    run_in node1 "rm -f $copy.new" </dev/null || true
    fail "$file was not restored, and the cluster is unchanged"
}

wait_until_ready() { # SERVICE...
    local container containers
    containers=$("${compose[@]}" ps -a -q "$@")
    for container in $containers; do
        until docker exec "$container" raftd health --ready >/dev/null 2>&1; do
            if xargs docker inspect -f '{{.State.Status}} {{.RestartCount}}' <<<"$containers" | grep -vx 'running 0' >/dev/null; then
                "${compose[@]}" logs --tail 5 >&2
                fail "a node has stopped. The earlier data is in the volume backups, in ${old##*/}"
            fi
            sleep 0.5
        done
    done
}

# The file goes through standard input, since the image's user may not be allowed to read it, and the engine may be on another machine.
# A state machine of the user's own has a name that its path does not show.
# shellcheck disable=SC2016 # The container's shell expands the variables.
run_in node1 '
    cat >"$1"
    report=$(raftctl snapshot verify --output json "$1")
    machine=${report#*\"machine\":\"}
    machine=${machine%%\"*}
    case $machine in
    hashmap | register | etcd) option=$machine ;;
    sqlite-*) option=sqlite ;; # Its name has the version of its format.
    *) option="PATH or exec:PROGRAM" ;;
    esac
    case ${RAFTD_MACHINE:-hashmap} in
    "$option" | */* | exec:*) ;;
    *) echo "restore: the backup is of the state machine $machine; set RAFTD_MACHINE=$option in .env" >&2 && exit 1 ;;
    esac' "$copy.new" <&3 || reject

# A node checks its options and loads the file before it creates its data directory. With a directory that cannot exist, node 1 therefore runs
# all checks with its real options and memory limit, and exits before it contacts another node.
nowhere=/dev/null/data
if [[ $("${compose[@]}" config) == *--data-dir* ]]; then # The option overrides the variable, so the node would run on its real data.
    echo "restore: node 1 cannot check the file in advance, because the compose file has --data-dir" >&2
else
    report=$("${compose[@]}" run --rm --no-deps -T -e "RAFTD_RESTORE=$copy.new" -e "RAFTD_DATA_DIR=$nowhere" node1 2>&1 </dev/null) || true
    if ! grep -q "storage.*$nowhere" <<<"$report"; then
        echo "$report" >&2
        reject
    fi
fi
run_in node1 "mv $copy.new $copy" </dev/null

"${compose[@]}" rm --stop --force "${nodes[@]}"
for node in "${nodes[@]}"; do
    # shellcheck disable=SC2016
    run_in "$node" 'mkdir -p "$1" && find "$RAFTD_DATA_DIR" -mindepth 1 -maxdepth 1 -exec mv -t "$1" {} +' "$old/$node" </dev/null
done
RAFTD_RESTORE=$copy "${compose[@]}" up -d node1 node2 node3
wait_until_ready node1 node2 node3

# With the variable, node 1 could restore the file again after it has lost its volume.
"${compose[@]}" exec -T node1 rm "$copy" </dev/null
env -u RAFTD_RESTORE "${compose[@]}" up -d --no-deps "${nodes[@]}" # Further nodes join now.
wait_until_ready "${nodes[@]}"
echo "restored $file. The earlier data is in the volume backups; to delete it: ${compose[*]} exec node1 rm -r $old"
