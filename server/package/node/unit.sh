# Controls the systemd unit raftd, and runs programs as that unit would.
# shellcheck shell=bash

get_unit_property() {
    systemctl show raftd --property "$1" --value
}

is_unit_active() {
    systemctl is-active --quiet raftd
}

describe_unit() {
    local status
    status=$(get_unit_property StatusText)
    echo "Waiting for the node, which is $(get_unit_property ActiveState)${status:+: $status}"
}

stop_unit() {
    run_with_progress describe_unit systemctl stop raftd || fail "the node did not stop" "Check: systemctl status raftd"
}

# try_start VERB: enables the unit, and starts or restarts it. Prints the node's last lines, and returns 1, if that fails.
try_start() {
    local began=$EPOCHREALTIME
    systemctl is-enabled --quiet raftd || systemctl enable --quiet raftd
    ! run_with_progress describe_unit systemctl "$1" raftd 2>/dev/null || return 0
    journalctl --sync 2>/dev/null || true
    journalctl --quiet --unit raftd --identifier raftd --since "@$began" --output cat | tail -n 10 >&2 || true
    return 1
}

fail_start() {
    fail "the node did not start" "Remove the cause, and repeat this command. The whole log: journalctl -u raftd"
}

start_unit() {
    try_start start || fail_start
}

restart_unit() {
    try_start restart || fail_start
}

# try_start_once OPTION...: restarts the node with options that last for this one process. If they stayed, a node that loses
# its disk could create a second cluster, or replace a member.
try_start_once() {
    local status=0
    printf '%s\n' "$@" >"$once"
    try_start restart || status=1
    rm "$once"
    ((status != 0)) || record_membership
    return $status
}

# Prints the unit's variables in the syntax of Environment=. systemctl quotes them for a shell, which has two more escapes.
list_unit_variables() {
    get_unit_property Environment | sed -E 's/\\([$`])/\1/g'
}

# Prints the paths that the node may write to, in the syntax of ReadWritePaths=.
list_writable_paths() {
    local name paths
    paths="-$backups $(get_unit_property ReadWritePaths)"
    for name in $(get_unit_property StateDirectory); do paths+=" -/var/lib/$name"; done
    for name in $(get_unit_property LogsDirectory); do paths+=" -/var/log/$name"; done
    echo "$paths"
}

# run_as_node OPTIONS_FILE COMMAND...: runs the command with the user, the environment and the view of the files that the node
# would have. Only systemd parses the options. The output goes to $work/stdout and $work/stderr, because `systemd-run --pipe`
# needs D-Bus.
run_as_node() {
    install -m 600 /dev/null "$work/stdout"
    install -m 600 /dev/null "$work/stderr"
    systemd-run --quiet --collect -p Type=oneshot -p User=raftd -p Group=raftd -p ProtectHome=yes -p PrivateTmp=yes \
        -p "ProtectSystem=$(get_unit_property ProtectSystem)" -p "ReadWritePaths=$(list_writable_paths)" \
        -p "Environment=$(list_unit_variables)" -p "EnvironmentFile=-$1" \
        -p "StandardOutput=append:$work/stdout" -p "StandardError=append:$work/stderr" "${@:2}" 2>"$work/systemd-run"
}

declare -A environment # The node's variables, by name.

reject_option() {
    fail "the node's options $1" "Remove it from the file options, and install a new bundle. Also check: systemctl cat raftd"
}

# load_environment OPTIONS_FILE: fills `environment`. Fails if the node would use another directory than this program guards.
load_environment() {
    local variable
    run_as_node "$1" env --null || fail "systemd cannot run a program as the user raftd: $(<"$work/systemd-run")"
    environment=()
    while IFS= read -r -d '' variable; do
        environment[${variable%%=*}]=${variable#*=}
    done <"$work/stdout"
    [[ ${environment[RAFTD_DATA_DIR]:-} == "$data" ]] || reject_option "change RAFTD_DATA_DIR, but raftd-node works only with $data"
}

check_empty_node_waits() {
    local name
    for name in RAFTD_CLUSTER RAFTD_REPLACE RAFTD_RESTORE RAFTD_DISCOVER; do
        [[ -z ${environment[$name]:-} ]] || reject_option "set $name, with which an empty node would not wait"
    done
    [[ -n ${environment[RAFTD_JOIN]:-} && ${environment[RAFTD_ID]:-} == "$own_id" ]] ||
        fail "the node's options lack the RAFTD_ID or the RAFTD_JOIN of its bundle" "Install the bundle again."
}
