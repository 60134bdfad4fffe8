# The main loop of `make cluster RELOAD=1`, which run-nodes sources. It restarts the nodes whenever a source file of their service
# changes, and shows the program's output. A node would replace a killed program by itself, but would report that as a failure.
# shellcheck shell=bash disable=SC2154 # run-nodes sets the variables.

# Each restart needs an election, which by default takes up to two seconds.
export RAFTD_HEARTBEAT=${RAFTD_HEARTBEAT:-50ms} RAFTD_ELECTION_TIMEOUT=${RAFTD_ELECTION_TIMEOUT:-300ms}
urls=("http://127.0.0.1:$first_port" "http://127.0.0.1:$((first_port + 1))" "http://127.0.0.1:$((first_port + 2))")

# The libraries append the paths of the files that the program has imported, each ended by a zero byte.
export RELOAD_IMPORTS_FILE=$PWD/$data/imports
imports=()
time_and_path='%.9Z %n'

# A program that fails at its start lists nothing, and none lists the files that it imports or reads later. So the program's folder is
# watched, too, and those of PYTHONPATH. After `-m`, the program is no file.
mapfile -t words < <(xargs printf '%s\n' <<<"$command") # Like the node, xargs honours quotes and expands nothing.
program=$(find_program "${words[@]}")
folder=$PWD
[ "${words[*]:0:2}" != "env -C" ] || folder=$(realpath -m "${words[2]:-.}")
[[ $program = /* ]] || program=$folder/$program
[ ! -f "$program" ] || folder=$(dirname "$(realpath "$program")")
IFS=: read -ra python_folders <<<"$PYTHONPATH"

# Prints the time of the last change and the path of each source file. A linked folder may hold output, so only imports count there.
list_sources() {
    {
        [ ! -f "$program" ] || realpath -z "$program"
        printf '%s\0' "${imports[@]}"
        find -H "$folder" "${python_folders[@]}" -mindepth 1 -regextype posix-extended \
            \( -name '.*' -o -name build -o -name 'cluster-data*' -o -name node_modules -o -name site-packages \) -prune -o \
            -regex '.*\.(py|[cm]?[jt]s|json)' -print0
    } | xargs -0 stat -L -c "$time_and_path" | sort -u
}

# Adds new imports to `sources`. One that has changed during the start is generated, and would cause restarts without end.
watch_imports() { # START_TIME
    local added
    mapfile -d '' -t added < <(grep -zvxFf <(printf '%s\n' "${imports[@]}") "$RELOAD_IMPORTS_FILE" | sort -zu |
        xargs -0 -I {} find -L {} -maxdepth 0 ! -newerct "@$1" -print0)
    imports+=("${added[@]}")
    sources=$(sort -u <(echo "$sources") <(stat -L -c "$time_and_path" "${added[@]}") | grep .)
}

# Prints the new lines of the logs, except for the nodes' own below the level of errors. Those about timers appear at any level
# but debug, since no client gets their errors.
show_output() {
    local log
    for log in "${log_descriptors[@]}"; do
        sed -E '/^\S+ (info|warning) machine a timer /b; /^[0-9-]{10}T[0-9:.]{12}Z (debug|info|warning) /d' <&"$log"
    done
}

report_ended_nodes() {
    local id
    for id in "${!pids[@]}"; do
        if ! kill -0 "${pids[id]}"; then
            show_output
            echo "Node $id has ended. The next save in $folder starts all nodes again."
            unset "pids[id]"
        fi
    done
}

# Waits until the command succeeds. Fails if a source file changes first.
watch_until() { # PAUSE COMMAND...
    until "${@:2}"; do
        sleep "$1"
        [ "$(list_sources)" = "$sources" ] || return 1
        show_output
        report_ended_nodes
    done
}

is_first_node_up() {
    [[ $(fetch_status "$first_port") = *'"machine"'* ]]
}

are_all_ready() {
    local url
    for url in "${urls[@]}"; do
        "$raftd" health --ready "$url" >/dev/null || return 1
    done
}

# Node 1 starts alone, so that a faulty program reports its error once. Fails if a source file changes meanwhile.
start_nodes() {
    local start_time=${EPOCHREALTIME/,/.}
    start_node 1
    watch_until 0.05 is_first_node_up || return 1
    if [[ $(fetch_status "$first_port") != *'"service":true'* ]]; then
        echo "RELOAD=1 needs a Service. This program is another kind of state machine, whose new code would replay old commands."
        trap stop_nodes EXIT
        exit 2
    fi
    watch_imports "$start_time"
    start_node 2
    start_node 3
    watch_until 0.05 are_all_ready
}

# A service loses nothing by this, and a clean stop would wait for clients, or for a program whose start hangs.
kill_nodes() {
    signal_nodes KILL
    wait
    pids=()
    show_output
    rm -f "$data"/node[123]/downtimes # The page would list each reload as an outage.
}

announce() {
    local previous=$examples
    examples=$(print_examples)
    if [ -z "$previous" ]; then
        printf '%s\n\n' "3 of 3 nodes are running. Open ${urls[0]}/ in a browser, or try:" "$examples"
        printf '%s\n' "The nodes restart when you save a source file in $folder. The program's output appears here." "$logs"
    else
        echo "The new code is live."
        [ "$examples" = "$previous" ] || echo "$examples"
    fi
}

# Updates `sources`, and names the files that differ.
take_changes() {
    local previous=$sources changed file
    sources=$(list_sources)
    mapfile -t changed < <(printf '%s\n' "$previous" "$sources" | sort | uniq -u | cut -d ' ' -f 2- | sort -u)
    for file in "${changed[@]}"; do
        echo "Changed: ${file#"$folder"/}"
        # Python takes bytecode as current if the source has the same size, and was written in the same second.
        rm -f "${file%/*}/__pycache__/$(basename "$file" .py)".*.pyc
    done
}

exec 2>/dev/null # The shell's word on each killed node, and the errors of polling.
trap kill_nodes EXIT
log_descriptors=()
for id in 1 2 3; do
    touch "$data/node$id.log"
    exec {descriptor}<"$data/node$id.log"
    cat <&"$descriptor" >/dev/null # Skips the lines of earlier runs.
    log_descriptors+=("$descriptor")
done
: >"$RELOAD_IMPORTS_FILE"
sources=$(list_sources)
examples=

while true; do
    if start_nodes; then
        announce
        watch_until 0.2 false
    fi
    kill_nodes
    sleep 0.05 # Some editors save in several steps.
    take_changes
done
