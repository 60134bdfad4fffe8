#!/usr/bin/env bash
# Runs your own code under docker-compose.yml: server/package/deploy.sh FILE.py|FILE.mjs|FOLDER. A folder has a Dockerfile that builds on the image
# raftd and sets RAFTD_MACHINE, as in server/machine/examples/jobs. A file is copied into such a folder, below .deploy.
# The choice is saved in .env, so that compose and the other scripts act on that cluster.
set -euo pipefail
scripts=$(dirname "$(realpath "$0")")
# shellcheck source=server/package/compose.sh
. "$scripts/compose.sh"

[[ $# = 1 && $1 != -* ]] || fail "usage: server/package/deploy.sh FILE.py|FILE.mjs|FOLDER"
if [ -d "$1" ]; then
    [ -f "$1/Dockerfile" ] || fail "$1 has no Dockerfile: name the file of your service, or copy the Dockerfile of server/machine/examples/jobs"
    origin=$1 file=
else
    [[ -f $1 && -r $1 ]] || fail "cannot read $1"
    [[ $1 == *.py || $1 == *.mjs ]] || fail "$1 must end in .py or .mjs. Other code needs a folder with a Dockerfile"
    [ ! "$(dirname "$1")/.." -ef "$scripts/../../.deploy" ] || fail "each run overwrites that folder: name your own $(basename "$1"), or a copy of the folder"
    origin=$(dirname "$1") file=$(basename "$1")
fi
origin=$(cd "$origin" && { pwd -W 2>/dev/null || pwd -P; }) # Git Bash has -W, for the path that Windows uses.

# Runs take turns until their containers are started, because compose cannot recreate a container twice at once.
# macOS has no flock, and some network file systems have no locks.
if command -v flock >/dev/null; then
    exec 9<"$scripts"
    flock -n 9 || { echo "Waiting for another run of deploy.sh." >&2 && flock 9; } || true
fi
open_project "$scripts"

# Fails if the new .env would hide another cluster from compose, or if settings of the user would have no effect.
check_settings() {
    local name advice="run \`${compose[*]} down\`, which keeps its data"
    local options=' (RAFTD_[A-Z0-9_]+|COMPOSE_PROJECT_NAME|(SECRETS|BACKUPS)_MOUNT) '
    for name in RAFTD_APP RAFTD_IMAGE RAFTD_MACHINE; do
        ! printenv $name >/dev/null || fail "your environment has $name, which compose prefers to .env: unset it"
    done
    if [ ! "$origin/.env" -ef .env ] && (cd "$origin" && parse_env_file && [[ " ${env_names[*]:-} " =~ $options ]]); then
        fail "the options in $origin/.env would have no effect: move them to $PWD/.env"
    fi
    [ "$(find_assignment RAFTD_APP)" != "$app" ] || return 0
    [ -z "$(find_assignment RAFTD_MACHINE)" ] ||
        fail "$PWD/.env belongs to another cluster: $advice, and move that file away. If only the folder has moved, correct RAFTD_APP there"
    [ -z "$("${compose[@]}" ps -q)" ] || fail "this clone has another cluster: first $advice"
}

# Prints the project's name. The default is the one that compose would choose in the folder, or in one named after the file.
choose_project() {
    local name=${file%.*}
    find_variable COMPOSE_PROJECT_NAME | grep . || echo "${name:-${origin##*/}}" | tr '[:upper:]' '[:lower:]' | tr -cd 'a-z0-9_-' | sed 's/^[_-]*//' | grep .
}

quote() { # VALUE: prints it in the syntax of .env.
    [[ $1 != *\'* ]] || fail "cannot save a value with an apostrophe in .env: $1"
    echo "'$1'"
}

check_inherited() { # INSTRUCTION MEMBER: fails if that part of the new image's configuration differs from raftd's.
    local format="{{json .Config.$2}}"
    [ "$(docker image inspect -f "$format" "$candidate")" = "$(docker image inspect -f "$format" raftd)" ] ||
        fail "$app/Dockerfile must have no $1, and keep that of the image raftd"
}

# Fails if the Dockerfile sets an option that would not reach the nodes, such as their token file.
check_image_options() {
    local name variables
    variables=$(run_in node1 env </dev/null) || return
    for name in $(docker run --rm "$candidate" env | grep -o '^RAFTD_[A-Z0-9_]*'); do
        [ "$name" = RAFTD_MACHINE ] || grep -q "^$name=" <<<"$variables" ||
            fail "$name in $app/Dockerfile would have no effect: move it to $PWD/.env"
    done
}

# Fails if the Dockerfile would keep the nodes from using their volumes.
check_volume() {
    local directory
    directory=$(docker run --rm raftd printenv RAFTD_DATA_DIR) || return
    [ "$(docker run --rm "$candidate" printenv RAFTD_DATA_DIR)" = "$directory" ] ||
        fail "RAFTD_DATA_DIR in $app/Dockerfile would put the data outside the nodes' volumes: remove it"
    # shellcheck disable=SC2016 # The container's shell expands the variable.
    run_in node1 'test -w "$RAFTD_DATA_DIR"' </dev/null ||
        fail "the image's user cannot write to the nodes' volumes: end $app/Dockerfile with USER raftd, and keep its ID 8001"
}

# Prints the line of a failed start that names its cause: the program's exception, or else the node's first error.
find_cause() { # OUTPUT
    {
        grep -E '^[A-Za-z0-9_.]*(Error|Exception)( \[[A-Z_]+\])?: ' <<<"$1" || grep -m 1 -E '^(raftd:|[^ ]+Z error) ' <<<"$1" || echo "$1"
    } | tail -n 1
}

reject_code() { # OUTPUT
    local cause guide='"Run your own code" in docs/containers.md'
    cause=$(find_cause "$1")
    echo "$1" >&2
    if [[ -n $file && $cause =~ ModuleNotFound|FileNotFound|Cannot\ find|ENOENT ]]; then
        echo "The image has $file, but no file beside it. For packages and more files, see $guide." >&2
    elif [[ $cause == *'belongs to'* ]]; then
        echo "To use this clone for another service, see $guide." >&2
    fi
    fail "the nodes would not start, so nothing was changed: $cause"
}

# Fails with the reason if the new code does not start, or if a node's data belongs to another state machine.
check_code() {
    local node output
    check_image_options || return 1
    check_volume || return 1
    for node in "${nodes[@]}"; do
        output=$(check_start "$node" "RAFTD_MACHINE=$machine" 2>&1) || reject_code "$output"
        echo "$output"
    done
}

# Prints the title and runs the command. Shows the warnings of nodes, and the whole output only after a failure.
run_step() { # TITLE COMMAND...
    local output status=0
    echo "$1"
    output=$("${@:2}" 2>&1 </dev/null) || status=$? # Compose would wait at a prompt that is not shown.
    if [ $status = 0 ]; then
        grep -E '^[^ ]+Z warning ' <<<"$output" >&2 || true
    else
        echo "$output" >&2
    fi
    return $status
}

# Makes a folder for a single file. It gets nothing else but the lists of packages, so no secret beside the file reaches the engine.
make_folder() { # FOLDER
    local list name=${file//[^A-Za-z0-9._-]/_} # It needs no quotes in the Dockerfile.
    mkdir -p "$1"
    cp "$origin/$file" "$1/$name"
    sed "s/@FILE@/$name/" "$scripts/deploy/${file##*.}.Dockerfile" >"$1/Dockerfile"
    for list in requirements.txt package.json package-lock.json; do
        [ ! -f "$origin/$list" ] || cp "$origin/$list" "$1"
    done
}

project=$(choose_project) || fail "set COMPOSE_PROJECT_NAME in $PWD/.env"
app=$origin context=$origin staging=.deploy/candidate.$$
[ -z "$file" ] || app=./.deploy/$project context=$staging
check_settings
quoted_app=$(quote "$app")
image=raftd-$project
candidate=$image:candidate-$$ # No other run can replace the image after its checks.
trap 'rm -rf "$staging"; docker rmi --no-prune "$candidate" >/dev/null 2>&1 || true' EXIT # Its layers speed up the next build.
[ -z "$file" ] || make_folder "$staging"
run_step "Building raftd's image. The first time, this takes some minutes." docker build ${DEBIAN:+--build-arg "DEBIAN=$DEBIAN"} -t raftd .
run_step "Adding your code and its packages." docker build -t "$candidate" "$context"
check_inherited ENTRYPOINT Entrypoint
check_inherited VOLUME Volumes # A further volume would keep the old code, or hide the data.
check_inherited STOPSIGNAL StopSignal
docker run --rm "$candidate" true || fail "the image of $app/Dockerfile does not start"
# Compose removes the image's value of an option that .env lacks.
machine=$(docker run --rm "$candidate" printenv RAFTD_MACHINE) || fail "$app/Dockerfile must set RAFTD_MACHINE with ENV"
quoted_machine=$(quote "$machine")
COMPOSE_PROJECT_NAME=$project RAFTD_IMAGE=$candidate run_step "Checking that the nodes can start with it." check_code

: >>.env || fail "cannot write $PWD/.env"
docker tag "$candidate" "$image"
[ -z "$file" ] || { rm -rf "$app" && mv "$staging" "$app"; } # Only now, so that compose never builds code that was rejected.
save_variable RAFTD_IMAGE "$image" # Before RAFTD_APP, so that compose never builds the folder as the image raftd.
save_variable RAFTD_APP "$quoted_app"
save_variable COMPOSE_PROJECT_NAME "$project"
save_variable RAFTD_MACHINE "$quoted_machine"
run_step "Starting the nodes." "${compose[@]}" up -d --force-recreate "${nodes[@]}"
exec 9<&- # The following wait may never end.
wait_until_ready "" "${nodes[@]}"
access=
if "${compose[@]}" exec -T node1 env -u RAFTCTL_TOKEN raftctl status </dev/null >/dev/null 2>&1; then
    access=" and needs no token (see RAFTD_TOKEN_FILE in docs/containers.md)"
fi
echo "$project runs at http://$("${compose[@]}" port node1 8001)/$access. To stop it, run this in $PWD: ${compose[*]} down"
