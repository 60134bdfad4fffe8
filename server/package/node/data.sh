# Inspects and copies the data directory, and moves it aside. The directory itself stays, since it may be a volume.
# shellcheck shell=bash

# Succeeds if the data directory is missing or empty. One that cannot be listed is not empty.
is_directory_empty() {
    local entries
    entries=$(ls -A "${data%/*}") || return 1
    grep -qxF "${data##*/}" <<<"$entries" || return 0
    entries=$(ls -A "$data/" 2>/dev/null) || return 1
    [[ -z $entries || $entries == lost+found ]]
}

# A node may join a cluster while no command runs, and cannot write to $etc. So the machine records the opposite: the
# identity of the first data directory that its node has waited in.
record_first_identity() {
    [[ -e $first_identity ]] || install -m 600 "$data/identity" "$first_identity" || true
}

record_membership() {
    ! has_bundle || truncate --size 0 "$first_identity" || true
}

# forget_membership DIRECTORY: the operator has given up the data in it. That of a waiting node does not count, since it
# may only have stood in for a volume that is not mounted.
forget_membership() {
    read_facts raftd probe --data-dir "$1"
    [[ ${node[state]} == stopped && -z ${node[cluster]} ]] || rm -f "$first_identity"
}

# For a node without data: succeeds unless it still has its first directory. Version 1.1.0 has left no record to go by.
may_have_been_member() {
    [[ -e $first_identity ]] && [[ ! -s $first_identity || $(<"$first_identity") != "$(cat "$data/identity" 2>/dev/null)" ]]
}

describe_copy() {
    echo "Copying the data: $(du -sh "$data.copying" 2>/dev/null | cut -f 1) of $(du -sh "$data/" 2>/dev/null | cut -f 1)"
}

# try_copy [OPTION]: copies the data to $data.copying with cp.
try_copy() {
    rm -rf "$data.copying" && run_with_progress describe_copy cp --archive "$@" "$data/." "$data.copying" 2>"$work/cp"
}

# Gives a complete copy its final name, which begins with $data.PURPOSE, and sets `copy` to it.
commit_copy() {
    sync --file-system "$data.copying"
    copy=$(mktemp -d "$data.$1.$(date -u +%Y%m%dT%H%M%SZ).XXXXXX")
    mv --no-target-directory "$data.copying" "$copy"
    sync "${data%/*}"
}

fail_copy() {
    fail "the data cannot be copied, so nothing was changed: $(head -n 1 "$work/cp")" \
        "Free space in ${data%/*}, or replace the disk if it is damaged. The node is stopped; repeat this command."
}

# check_space ADVICE: fails, before the node is stopped, if a copy of the data would not fit.
check_space() {
    local needed available
    needed=$(du -sm "$data/" 2>/dev/null | cut -f 1) || true
    available=$(df --block-size=1M --output=avail "${data%/*}" | tail -n 1)
    ((${needed:-0} < available)) ||
        fail "a copy of the data needs $needed MiB, but ${data%/*} has $((available)) MiB free, so nothing was changed" "$1"
}

stop_for_copy() {
    stop_unit
    [[ ! -e $data/lock ]] || flock --nonblock --shared "$data/lock" true ||
        fail "a process outside of the unit raftd uses $data" "Stop it, and repeat this command."
    temporary_files+=("$data.copying")
}

# Stops the node, and copies its data. Sets `copy` to the path of the copy.
save_data() {
    check_space "Free space there. Or copy the data to another disk, and follow docs/by-hand.md, \"Recover a survivor\"."
    stop_for_copy
    try_copy || fail_copy
    commit_copy before
}

# Stops the node, and empties its directory. The files are removed only once all of them are in the new place, so an
# interruption never splits them between two directories. On the same file system, hard links make that a quick move.
move_data_aside() {
    local entry
    [[ $(stat -c %m "$data/" 2>/dev/null) == "$(stat -c %m "${data%/*}")" ]] ||
        check_space "Free space there. Or run systemctl stop raftd, move the files in $data to another disk, and repeat this command."
    stop_for_copy
    ! is_directory_empty || return 0
    try_copy --link || try_copy || fail_copy
    commit_copy old
    # Without its identity, a directory that is only partly emptied cannot vote as the old member.
    for entry in "$data/identity" "$data"/* "$data"/.[!.]*; do
        [[ $entry == "$data/lost+found" ]] || rm -rf "$entry" ||
            fail "$data cannot be emptied; its data is also in $copy" "Repair or replace the disk, and repeat this command."
    done
    sync --file-system "$data/"
    echo "Moved the old data to $copy. Delete it once the cluster is healthy."
}
