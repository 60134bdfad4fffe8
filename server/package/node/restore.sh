# The commands that take a backup file: verify and restore.
# shellcheck shell=bash

describe_backup_copy() {
    echo "Copying the backup: $(du -h "$restore_copy.new" | cut -f 1)"
}

# Copies the input to $restore_copy.new, because the unit hides /root, /home and /tmp from the node.
copy_backup() {
    temporary_files+=("$restore_copy.new")
    install -o raftd -m 400 /dev/null "$restore_copy.new"
    run_with_progress describe_backup_copy dd of="$restore_copy.new" bs=1M conv=fsync status=none <&3 ||
        fail "the backup cannot be copied to ${restore_copy%/*}" "Free space there, and repeat this command."
}

# SQLite keeps changes beside a database file. The node checks for them, but it gets only a copy of the file.
check_whole_file() {
    local suffix
    for suffix in -wal -journal; do
        [[ $1 == - || ! -s $(realpath "$1")$suffix ]] || fail "$1 lacks the changes in $1$suffix, so nothing was changed" \
            "Restore a copy from: sqlite3 ${1@Q} \"VACUUM INTO 'copy.db'\""
    done
}

describe_verification() {
    echo "Loading the backup"
}

# The dry run loads the file as a restore does, with this node's state machine and limits. It has a /tmp of its own.
run_verify() {
    local output name=$1
    [[ $name != - ]] || name="standard input"
    load_installed_bundle
    open_input "$1"
    check_whole_file "$1"
    copy_backup
    if ! run_with_progress describe_verification run_as_node "$options" \
        env RAFTD_JOIN= raftd --dry-run --data-dir /tmp/data --restore "$restore_copy.new"; then
        output=$(<"$work/stderr")
        fail "this node cannot restore the backup, so do not reset any node for it" "${output//"$restore_copy.new"/"$name"}"
    fi
    echo "This node can restore the backup. Nothing was changed."
}

fail_restore_over_data() {
    local check="check the backup with raftd-node verify FILE, and then run"
    require_known_own_state
    ! ${own[ready]} || fail "this node serves, so nothing was changed" \
        "If you have lost the connection to an earlier restore, that has finished." \
        "Otherwise $check on each machine: raftd-node reset"
    fail "this node has data, which may be newer than the backup, so nothing was changed" \
        "After the loss of a majority, raftd-node recover keeps that data." "To give it up, $check: raftd-node reset"
}

# The copy of the backup stays until all nodes vote. It tells an interrupted restore from other data.
run_restore() {
    local id list=
    load_installed_bundle
    open_input "$1"
    check_whole_file "$1"
    probe_own_node_until_known
    if has_data; then
        [[ -e $restore_copy && $(sha256sum <"$restore_copy") == "$(sha256sum <&3)" ]] || fail_restore_over_data
        echo "Continuing the restore of this backup that began at $(date -u -r "$restore_copy" '+%F %T UTC')."
        start_unit
    else
        copy_backup
        require_others_waiting
        mv --force "$restore_copy.new" "$restore_copy"
        # With the whole list, the node rejects writes until all others have joined, also after a crash.
        for id in "${!addresses[@]}"; do
            list+=${list:+,}$id=$(get_url "$id")
        done
        if ! try_start_once RAFTD_JOIN= "RAFTD_CLUSTER=$list" "RAFTD_RESTORE=$restore_copy"; then
            rm "$restore_copy"
            fail "the backup was not restored" "Check the file with raftd-node verify, and RAFTD_MACHINE in the options." \
                'To get the data from before a reset back, see docs/rare-failures.md, "Undo a reset".'
        fi
    fi
    wait_for_cluster
    rm "$restore_copy"
}
