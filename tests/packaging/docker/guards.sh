#!/usr/bin/env bash
# Checks which requests the scripts for docker-compose.yml reject before they stop a node. With a stand-in for docker, this needs no engine.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck source=tests/packaging/docker/expect.sh
. tests/packaging/docker/expect.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp --parents server/package/*.sh "$work"
cp -r tests/packaging/docker/stand-ins/cluster "$work/bin"
cd "$work"
install /dev/null bin/sleep
export PATH=$work/bin:$PATH CALLS=$work/calls
unset COMPOSE_PROFILES RAFTD_MACHINE

run_script() { # STATES SCRIPT ARGUMENT: prints the exit code, and the calls of compose that stop or start nodes.
    local code=0
    : >calls
    STATES=$1 "server/package/$2.sh" "$3" >output 2>&1 || code=$?
    awk '$3 ~ /^(stop|rm|up)$/ { print $3, $NF }' calls | xargs echo $code
}

replaces() { # STATES SERVICE
    expect "$1: replaces $2" test "$(run_script "$1" replace "$2")" = "0 stop $2 up $2"
}

recovers() { # STATES SERVICE
    expect "$1: recovers $2" test "$(run_script "$1" recover "$2")" = "0 stop node3 rm node3 up node3"
}

rejects() { # STATES SCRIPT ARGUMENT CAUSE
    expect "$1: $2 $3 stops nothing" test "$(run_script "$1" "$2" "$3")" = 1
    expect "the error has '$4'" grep -qF "$4" output
}

replaces 'ready ready ready' node2
replaces 'ready ready down' node3
replaces 'ready lost ready' node2
replaces 'down down down' node2
replaces 'waiting down down' node2
replaces 'waiting foreign down' node2
replaces 'waiting empty down' node2
VOTERS=1 replaces 'ready waiting lost' node2
LOCKED=1 replaces 'ready ready ready' node2
LOCKED=1 replaces 'ready ready down' node3
rejects 'ready ready down' replace node2 'replace: node3.'
rejects 'waiting waiting down' replace node2 'replace: node1 node3.'
rejects 'waiting down empty' replace node2 'replace: node3.'
rejects 'waiting down deleted' replace node2 'replace: node3.'
rejects 'lost down lost' replace node2 recover.sh
VOTERS='1 2' rejects 'ready ready down' replace node2 'fewer than three'
LOCKED=1 rejects 'ready ready lost' replace node2 RAFTCTL_TOKEN

rejects 'waiting down down' recover node1 'a majority still has its data'
rejects 'waiting empty lost' recover node2 'no data to recover'
rejects 'deleted lost lost' recover node1 'no data to recover'
rejects 'waiting lost lost' recover node2 'cannot be read'

replaces 'ready ready contradicted' node3
rejects 'waiting down contradicted' replace node2 'replace: node3.'
rejects 'down down marked' replace node2 'replace: node3.'
rejects 'down down marked' recover node1 'a majority still has its data'
MARKED_INDEX=7 recovers 'down down marked' node3
recovers 'down lost marked' node1

READ_ONLY=1 rejects 'ready ready ready' replace node2 'cannot write to the volume backups'
READ_ONLY=1 rejects 'waiting lost lost' recover node1 'cannot write to the volume backups'
READ_ONLY=1 rejects 'ready ready ready foreign' resize 5 'cannot write to the volume backups'
READ_ONLY=1 rejects 'ready ready ready' restore file 'the cluster is unchanged'

for script in replace recover restore; do
    states='ready ready ready'
    [ $script != recover ] || states='waiting lost lost'
    BAD_OPTION='not a duration' rejects "$states" $script node1 'not a duration'
    RAFTD_MACHINE=etcd rejects "$states" $script node1 'belongs to hashmap'
done
DAMAGED=1 rejects 'waiting lost lost' recover node1 'is damaged'
DAMAGED=1 replaces 'ready ready ready' node2
LOCKED=1 RAFTD_MACHINE=etcd rejects 'ready ready ready' replace node2 'belongs to hashmap'

mkdir app
touch app/bank.{py,ts}
rejects none deploy app/missing.py 'cannot read app/missing.py'
rejects none deploy app/bank.ts 'must end in .py or .mjs'
rejects none deploy app 'app has no Dockerfile'
mkdir -p .deploy/bank && touch .deploy/bank/bank.py
rejects none deploy .deploy/bank/bank.py 'overwrites that folder'
printf '\xef\xbb\xbf RAFTD_TOKEN_FILE: /secrets/tokens\r\n' >app/.env
rejects none deploy app/bank.py 'app/.env would have no effect'

expect "nodes 1 to 3 need no profile" test ! -s .env
replaces 'ready ready ready' node5
expect "an added node gets its profile" grep -qx COMPOSE_PROFILES=node5 .env

printf '\xef\xbb\xbfexport COMPOSE_PROFILES="node5, node4"\r\n' >.env
replaces 'ready ready down ready ready' node2
replaces 'lost down down down down' node2
replaces 'down down down down marked' node2
VOTERS='1 2 3' replaces 'ready ready ready foreign foreign' node4
rejects 'ready ready down down ready' replace node2 'replace: node3 node4.'
COMPOSE_PROFILES='*' rejects 'ready ready ready' recover node5 'stop node1 node2 node3 node4 node5'
echo 'COMPOSE_PROFILES=node4,my-node5 # node5' >.env
rejects 'down down down down' recover node5 'only node1 node2 node3 node4'
echo "the guards of the scripts: $checks checks passed"
