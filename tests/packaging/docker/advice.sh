#!/usr/bin/env bash
# Breaks the cluster of docker-compose.yml, and pastes what the doctor and the web page advise into a shell. The cluster must recover with its
# data. Its project comes from -p, while .env names another one, which no advice may touch. It has ports of its own, so it can run beside others.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=docker-compose.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh
command -v node >/dev/null || skip "there is no node"
require_free_ports 810{1..5}
docker image inspect raftd >/dev/null 2>&1 || build_image
copy=$(mktemp -d)
other=$project-other
trap 'finish; "${compose[@]/%$project/$other}" down --volumes >/dev/null 2>&1 || true; rm -rf "$log" "$copy"' EXIT
cp -r --parents $compose_file server/package/*.sh "$copy"
cd "$copy"
printf '%s\n' RAFTD_PORT_PREFIX=810 "COMPOSE_PROJECT_NAME=$other" >.env
unset COMPOSE_PROFILES COMPOSE_PROJECT_NAME

# The advice for compose 2 is `docker compose`, but conda-forge installs that version as docker-compose alone.
aliases=
if [[ ${compose[0]} == docker-compose && $(docker-compose version --short) != 1.* ]]; then
    # shellcheck disable=SC2016
    aliases='docker() { [ "$1" = compose ] && docker-compose "${@:2}"; }'
fi

request() { # ID PATH CURL_ARGUMENT...
    curl -sf -m 20 "${@:3}" "http://localhost:810$1$2"
}

evaluate() { # ID PATH EXPRESSION: prints an expression of `reply`, the node's response. It must not be empty.
    node -e "const reply = JSON.parse(process.argv[1]); console.log(($3) || process.exit(1));" "$(request "$1" "$2")"
}

find_command() { # ID CODE TEXT: sets `advice` to the command of that finding, once it has the text.
    advice=$(evaluate "$1" /v1/doctor "reply.findings.find((finding) => finding.code === '$2')?.command") && [[ $advice == *"$3"* ]]
}

paste_advice() {
    echo "  \$ $advice"
    timeout 240 bash -ec "$aliases"$'\n'"$advice" </dev/null >"$log" 2>&1 || fail "the advice works: $(cat "$log")"
    [ -z "$(docker ps -aq --filter "label=com.docker.compose.project=$other")$(docker volume ls -q --filter "name=$other")" ] ||
        fail "the advice leaves the other project alone"
}

follow_doctor() { # ID CODE TEXT
    until_true 60 "the doctor on node $1 has a command for $2" find_command "$@"
    paste_advice
}

follow_conditional_advice() { # ID CODE TEXT: the condition in front of the command holds, so only the rest is pasted.
    until_true 60 "the doctor on node $1 has a command for $2" find_command "$@"
    [[ $advice == "only if "* ]] || fail "the condition comes first: $advice"
    advice=${advice#*: }
    paste_advice
}

follow_page() { # TASK: the web page shows these steps.
    advice=$(evaluate 1 "/v1/doctor/steps?for=$1" 'reply.steps.find((step) => step.command)?.command') ||
        fail "the page has a command for $1"
    paste_advice
}

is_whole() { # COUNT: there are this many voters, and each has the last value.
    local id
    [ "$(evaluate 1 /v1/status reply.configuration.voters.length)" = "$1" ] || return 1
    for id in $(seq "$1"); do
        request "$id" /readyz && [ "$(request "$id" /v1/kv/last)" = "$value" ] || return 1
    done
}

is_unready() { # ID
    ! request "$1" /readyz
}

is_stored() { # ID
    [ "$(request "$1" '/v1/kv/last?consistency=stale')" = "$value" ]
}

write() { # VALUE
    value=$1
    until_true 30 "the cluster takes a write" request 1 /v1/kv/last -X PUT -d "$value"
}

recovers() { # COUNT FROM_WHAT
    until_true 60 "$1 nodes have the data after $2" is_whole "$1"
    write "after $2"
    until_true 20 "all have that write" is_whole "$1"
}

find_container() { # ID
    docker ps -aq --filter "label=com.docker.compose.project=$project" --filter "label=com.docker.compose.service=node$1"
}

kill_nodes() { # ID...
    for id; do docker kill "$(find_container "$id")" >/dev/null; done
}

remove_member() { # ID
    until_true 30 "node $1 is removed" docker exec "$(find_container 1)" raftctl members remove "$1"
}

lose_volumes() { # ID...
    for id; do docker rm -f "$(find_container "$id")" >/dev/null && docker volume rm "${project}_node$id" >/dev/null; done
}

recover_rejects() { # SERVICE CAUSE
    ! server/package/recover.sh "$1" -p "$project" >"$log" 2>&1 || fail "recover.sh rejects $1"
    grep -q "$2" "$log" || fail "the error has '$2': $(cat "$log")"
    check "recover.sh rejects $1 with '$2'"
}

run_compose up -d
write first
recovers 3 "the start"
recover_rejects node1 'the cluster serves'

kill_nodes 2
follow_doctor 1 member_silent node2
recovers 3 "a killed node"

# This doctor is not the node's child, so it must find the project itself. Nothing listens on that port.
kill_nodes 2
advice=$(docker exec "$(find_container 1)" raftd doctor http://127.0.0.1:8009 2>&1 | sed -n 's/^to start the nodes: //p') || true
paste_advice
recovers 3 "the advice of a doctor that reaches no node"

lose_volumes 2
follow_doctor 1 member_silent node2
follow_doctor 1 lost_disk node2
recovers 3 "a lost volume"

kill_nodes 3
! server/package/replace.sh node2 -p "$project" >"$log" 2>&1 || fail "replace.sh rejects a second node"
grep -q 'First start or replace: node3\.' "$log" || fail "the error names the node that is down: $(cat "$log")"
write "without node 3"
follow_page reconnect
recovers 3 "the page's start of a killed node"

follow_page 'replace&id=3'
recovers 3 "the page's Replace"
docker exec "$(find_container 1)" sh -c 'raftd inspect --json --data-dir /backups/before-replace-*/node3' | grep -q '"id":2,' ||
    fail "the replaced node's earlier data is kept"

remove_member 3
follow_doctor 3 removed stop
follow_page 'retire&id=3'
follow_doctor 1 even_voters node3
recovers 3 "the return of one of the first nodes"

kill_nodes 2 3
follow_doctor 1 no_leader node3
recovers 3 "a stopped majority"

lose_volumes 1 3
follow_doctor 2 no_leader node3
follow_conditional_advice 2 no_leader recover.sh
recovers 3 "a majority of lost volumes"
docker exec "$(find_container 1)" sh -c 'raftd inspect --json --data-dir /backups/before-recover-*/node2' | grep -q '"id":3,' ||
    fail "the survivor's earlier data is kept"
down_and_up
recovers 3 "down and up"

follow_page add
recovers 5 "the page's Add a node"

# Node 5 keeps its volume, and runs on. Node 4 is a member, so its data must stay where it is.
remove_member 5
follow_doctor 1 even_voters resize.sh
recovers 5 "the return of a removed node"
docker exec "$(find_container 1)" sh -c 'raftd inspect --json --data-dir /backups/before-resize-*/node5' | grep -q '"id":4,' ||
    fail "the removed node's earlier data is kept"
[ "$(docker exec "$(find_container 1)" sh -c 'ls /backups/before-resize-*')" = node5 ] || fail "no other data is moved"

# Node 2 misses a write, so node 4 must be the survivor. It is not in the list of --cluster.
kill_nodes 2
write "without node 2"
until_true 20 "node 4 has it" is_stored 4
kill_nodes 1 3 5
until_true 30 "node 4 notices the loss" is_unready 4
recover_rejects node4 'a majority still has its data'
lose_volumes 1 3 5
recover_rejects node2 'node4 has a newer log'
advice="server/package/recover.sh node4 -p $project"
paste_advice
recovers 5 "the recovery of an added node"

# The first three create an empty cluster, so nodes 4 and 5 have the only copies.
lose_volumes 1 2 3
run_compose up -d --no-recreate node1 node2 node3
until_true 60 "the doctor on node 4 notices the other cluster" find_command 4 no_leader replace.sh
cure=$(evaluate 4 '/v1/doctor?steps=true' "reply.findings.find(({ code }) => code === 'no_leader').steps[0].command")
until_true 60 "the empty cluster serves" request 1 /readyz
recover_rejects node4 'stop it first: '
advice=$(sed -n 's/.*stop it first: //p' "$log")
paste_advice
is_unready 1 || fail "the error's command stops the nodes"
advice=$cure
paste_advice
recovers 5 "the start of an empty cluster"
echo "advice with compose $("${compose[@]}" version --short): $checks checks passed"
