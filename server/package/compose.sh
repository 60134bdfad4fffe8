# What deploy.sh, resize.sh, replace.sh, restore.sh and recover.sh share. It must also work with the bash 3.2 of macOS, and with Git Bash.
# shellcheck shell=bash
# shellcheck source=server/package/env-file.sh
. "$(dirname "${BASH_SOURCE[0]}")/env-file.sh"

fail() {
    echo "$(basename "$0" .sh): $1" >&2
    exit 1
}

# Changes to the folder of docker-compose.yml. Sets `compose` to the command, and `nodes` to the services of the cluster.
open_project() { # FOLDER_OF_THE_SCRIPTS COMPOSE_OPTION...
    local profiles node
    cd "$1/../.." || exit
    compose=(docker compose)
    "${compose[@]}" version >/dev/null 2>&1 || compose=(docker-compose)
    compose+=("${@:2}")
    parse_env_file
    profiles=$(split_profiles "$(find_variable COMPOSE_PROFILES)")
    nodes=(node1 node2 node3)
    for node in node4 node5; do # A cluster that has grown has a profile for each further node.
        ! grep -qxF -e $node -e '*' <<<"$profiles" || nodes+=("$node")
    done
}

split_profiles() { # LIST: prints one on each line.
    tr -d '[:space:]' <<<"$1" | tr , '\n'
}

save_profile() { # SERVICE on|off: updates .env, and keeps its other lines and profiles.
    local profiles
    parse_env_file
    profiles=$({
        split_profiles "$(find_assignment COMPOSE_PROFILES)" | awk -v service="$1" 'NF && $0 != service'
        [ "$2" = off ] || echo "$1"
    } | paste -sd , -)
    save_variable COMPOSE_PROFILES "$profiles"
}

run_in() { # SERVICE SCRIPT ARGUMENT...: runs a shell script in a temporary container with the service's volumes.
    "${compose[@]}" run --rm --no-deps -T "$1" sh -ec "$2" sh "${@:3}"
}

is_ready() { # CONTAINER
    [ -n "$1" ] && docker exec "$1" raftd health --ready >/dev/null 2>&1
}

find_running_container() { # SERVICE: prints nothing if its node is stopped, or keeps exiting.
    local container
    for container in $("${compose[@]}" ps -q "$1" 2>/dev/null); do
        [ "$(docker inspect -f '{{.State.Status}}' "$container")" != running ] || echo "$container"
    done
}

# Prints a report in JSON: the status of a running node, or the summary of a stopped node's data. Fails if that is absent or damaged.
describe_node() { # SERVICE
    local container report start="\"status\":{\"id\":${1#node},"
    container=$(find_running_container "$1")
    if [ -z "$container" ]; then
        run_in "$1" 'raftd inspect --json' </dev/null
        return
    fi
    report=$(docker exec -e RAFTCTL_TOKEN "$container" raftctl status --output json --timeout 5s 2>/dev/null) || return
    # Bash would take quadratic time to cut a long report.
    START=$start awk '(at = index($0, ENVIRON["START"])) {
        rest = substr($0, at + length(ENVIRON["START"]))
        print substr(rest, 1, index(rest "\"status\":", "\"status\":") - 1)
        found = 1
    } END { exit !found }' <<<"$report"
}

get_member() { # JSON NAME: prints the first number or hexadecimal string of that name.
    local member="\"$2\":\"?([0-9a-f]*)"
    [[ ! $1 =~ $member ]] || echo "${BASH_REMATCH[1]}"
}

has_newer_log() { # REPORT OTHER_REPORT
    local terms=$(($(get_member "$1" last_term) - $(get_member "$2" last_term)))
    ((terms > 0 || (terms == 0 && $(get_member "$1" last_index) > $(get_member "$2" last_index))))
}

has_log() { # REPORT: succeeds if the node has entries that survive a restart.
    [[ $(get_member "$1" last_index) == [1-9]* && $1 != *'"files_deleted":true'* ]]
}

# The log of a node that the leader contradicts is another history. It counts for no majority, and is neither newer nor older.
has_cluster_log() { # REPORT
    has_log "$1" && [[ $1 != *'"contradicted_at":'* ]]
}

shares_log() { # REPORT OTHER_REPORT: succeeds if both nodes have entries of the same cluster.
    has_cluster_log "$1" && has_cluster_log "$2" && [ "$(get_member "$1" cluster_id)" = "$(get_member "$2" cluster_id)" ]
}

list_voters() { # REPORT: prints their IDs on one line. Fails if there are none.
    grep -o '"configuration":{[^]]*' <<<"$1" | grep -o '"id":[0-9]*' | cut -d : -f 2 | xargs
}

check_backups_volume() { # SERVICE: exits unless a container of it starts, and can write there.
    local output
    # shellcheck disable=SC2016 # The container's shell runs the command.
    output=$(run_in "$1" 'probe=$(mktemp -d -p /backups) && rmdir "$probe"' </dev/null 2>&1) ||
        fail "$1 cannot write to the volume backups, so no node was stopped: $output"
}

# Fails with the node's error if a new container of it would not start, with its real options and memory limit. With `empty`, that is a
# start without its data.
check_start() { # SERVICE VARIABLE=VALUE [empty]
    local output directory=${3:+/dev/shm/empty}
    if [[ -n $directory && $("${compose[@]}" config) == *--data-dir* ]]; then # It overrides the variable, so the node would use its real data.
        echo "$1 cannot be checked in advance, because the compose file has --data-dir" >&2
        return
    fi
    output=$("${compose[@]}" run --rm --no-deps -T -e "$2" -e RAFTD_DRY_RUN=true ${directory:+-e "RAFTD_DATA_DIR=$directory"} "$1" \
        2>&1 </dev/null) || { echo "$output" >&2 && return 1; }
    grep 'are not checked' <<<"$output" >&2 || true
}

move_data() { # OLD_DATA SERVICE...: empties the data directories of stopped nodes into a directory of the volume `backups`.
    local node
    for node in "${@:2}"; do
        # shellcheck disable=SC2016 # The container's shell expands the variables.
        run_in "$node" 'mkdir -p "$1" && find "$RAFTD_DATA_DIR" -mindepth 1 -maxdepth 1 -exec mv -t "$1" {} +' "$1/$node" </dev/null
    done
}

print_stopped_log() { # CONTAINERS: prints the last lines of the first one that has stopped or restarted.
    xargs docker inspect -f '{{.State.Status}} {{.RestartCount}} {{.Id}}' <<<"$1" | awk '!/^running 0 / && !found++ { print $3 }' |
        xargs docker logs --tail 10 2>&1
}

wait_until_ready() { # OLD_DATA SERVICE...: OLD_DATA is empty if none was moved.
    local container containers states attempts=0
    containers=$("${compose[@]}" ps -a -q "${@:2}")
    for container in $containers; do
        until is_ready "$container"; do
            states=$(xargs docker inspect -f '{{.State.Status}} {{.RestartCount}}' <<<"$containers") ||
                fail "a node's container was removed or replaced meanwhile: run this script again"
            if grep -qvx 'running 0' <<<"$states"; then
                fail "a node has stopped${1:+. The earlier data is in the volume backups, in ${1##*/}}. Its log ends with:
$(print_stopped_log "$containers")"
            fi
            if ((++attempts == 20)); then # A large state takes long to load, so this is no failure.
                echo "Still waiting for a node. One that has lost its volume never gets ready. To find out, run this in $PWD:" \
                    "${compose[*]} exec -e RAFTCTL_TOKEN $2 raftctl doctor" >&2
            fi
            sleep 0.5
        done
    done
}

report_success() { # TEXT OLD_DATA
    echo "$1. The earlier data is in the volume backups; to delete it: ${compose[*]} run --rm node1 rm -r $2"
}
