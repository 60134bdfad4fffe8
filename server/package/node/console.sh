# Messages and questions for the operator.
# shellcheck shell=bash

is_confirmed=false # Set by --yes.
job=               # The process that run_with_progress waits for, which clean_up ends.
progress_interval_s=5
last_progress=0 # The time of the last line of progress, in $SECONDS.

# fail CAUSE [LINE...]: prints the cause, and below it what to do. Exits with 1.
fail() {
    printf 'raftd-node: %s\n' "$1" >&2
    (($# == 1)) || printf '%s\n' "${@:2}" >&2
    exit 1
}

# confirm LINE...: returns if the operator agrees to what the lines describe.
confirm() {
    local reply
    printf '%s\n' "$@" >&2
    ! $is_confirmed || return 0
    [[ -t 0 ]] || fail "nothing was changed, because there is no terminal to ask on" \
        "To continue, add --yes$([[ $file == - ]] || echo ", or use ssh -t")."
    read -rp "Type yes to continue: " reply || echo >&2
    [[ ${reply,,} == yes ]] || fail "nothing was changed"
}

# Succeeds once in each interval.
is_progress_due() {
    ((SECONDS - last_progress >= progress_interval_s)) || return 1
    last_progress=$SECONDS
}

# run_with_progress DESCRIBE COMMAND...: runs the command, and calls the function DESCRIBE while that takes long. Returns
# the command's status. Unlike a command in the foreground, this does not delay the handling of a signal.
run_with_progress() {
    local status=0
    "${@:2}" <&0 9>&- &
    job=$!
    while kill -0 "$job" 2>/dev/null; do
        ! is_progress_due || "$1"
        sleep 0.05
    done
    wait "$job" || status=$?
    job=
    return $status
}

# open_input FILE: opens the file, or standard input for -, as descriptor 3.
open_input() {
    if [[ $1 == - ]]; then
        [[ ! -t 0 ]] || fail "standard input is a terminal" "Name the file, or redirect it. ssh must run without -t for that."
        exec 3<&0
    else
        [[ -e $1 ]] || fail "there is no file $1 on this machine" "To send one from your own computer: ssh HOST sudo raftd-node $command - <FILE"
        [[ ! -d $1 ]] || fail "$1 is a directory"
        exec 3<"$1"
    fi
}
