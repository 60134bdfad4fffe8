#!/usr/bin/env bash
# Replaces the cluster of docker-compose.yml with a new one from a backup: server/package/restore.sh FILE [-p PROJECT]. FILE is on this machine,
# or else in the volume `backups`. Further arguments go to compose. It checks that node 1 accepts the file before it stops a node, and moves the
# nodes' data to the volume `backups`. If it is interrupted, run it again.
set -euo pipefail
scripts=$(dirname "$(realpath "$0")")
# shellcheck source=server/package/compose.sh
. "$scripts/compose.sh"

[[ $# -gt 0 && $1 != -* ]] || fail "usage: server/package/restore.sh FILE [-p PROJECT]"
file=$1
if [ -e "$file" ]; then
    [[ -r $file && ! -d $file ]] || fail "cannot read the file $file"
    input=-
    exec 3<"$file"
else
    input=$file
    exec 3</dev/null
fi
open_project "$scripts" "${@:2}"
copy=/backups/restore.snapshot
old=/backups/before-restore-$(date -u +%Y%m%dT%H%M%SZ)

reject() {
    run_in node1 "rm -f $copy.new" </dev/null || true
    fail "$file was not restored, and the cluster is unchanged"
}

# A file of this machine goes through standard input, since the image's user may not be allowed to read it, and the engine may be on another machine.
# shellcheck disable=SC2016 # The container's shell expands the variables.
run_in node1 '
    cd /backups
    cat -- "$2" >"$1" || { echo "restore: cannot read the file $2, on this machine or in the volume backups" >&2 && exit 1; }
    report=$(raftctl snapshot verify --output json "$1" 2>&1) || { printf "restore: %s%s\n" "$3" "${report#*"$1"}" >&2 && exit 1; }
    ' "$copy.new" "$input" "$file" <&3 || reject
check_start node1 "RAFTD_RESTORE=$copy.new" empty || reject
run_in node1 "mv $copy.new $copy" </dev/null

"${compose[@]}" rm --stop --force "${nodes[@]}"
move_data "$old" "${nodes[@]}"
RAFTD_RESTORE=$copy "${compose[@]}" up -d node1 node2 node3
wait_until_ready "$old" node1 node2 node3

# With the variable, node 1 could restore the file again after it has lost its volume.
"${compose[@]}" exec -T node1 rm "$copy" </dev/null
env -u RAFTD_RESTORE "${compose[@]}" up -d --no-deps "${nodes[@]}" # Further nodes join now.
wait_until_ready "$old" "${nodes[@]}"
report_success "restored $file" "$old"
