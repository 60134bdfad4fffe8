#!/usr/bin/env bash
# Identical containers that find each other by the service's name: three found a cluster, two more come in, one is killed, all get
# new addresses, a data directory is lost, and one member goes for good. server/package/scale.sh changes their number. The cluster begins
# with the compose file of 0.4.0, and ends with `down` and `up`.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=server/package/docker-compose.scale.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh

container() { # INDEX: of those that there are now, by name.
    containers | sed -n "$1p"
}

url() { # CONTAINER
    echo "http://$(docker port "$1" 8001/tcp | head -n 1)"
}

ask() { # CONTAINER PATH [CURL ARGUMENT...]
    local at=$1 path=$2
    shift 2
    curl -sf -m 20 "$@" "$(url "$at")$path"
}

ready() {
    ask "$1" /readyz
}

status() { # CONTAINER: id, cluster and how many vote.
    ask "$1" /v1/status | python3 -c '
import json, sys
status = json.load(sys.stdin)
print(status["id"], status["cluster_id"], len((status["configuration"] or {"voters": []})["voters"]))'
}

vote() { # COUNT: so many containers are ready in one cluster, of which so many vote.
    local at ids=0 clusters=
    for at in $(containers); do
        ready "$at" >/dev/null || return 1
        read -r _ cluster voters <<<"$(status "$at")"
        [ "$voters" = "$1" ] || return 1
        clusters="$clusters $cluster"
        ids=$((ids + 1))
    done
    [ "$ids" -ge 3 ] && [ "$(tr ' ' '\n' <<<"$clusters" | grep -c . )" = "$ids" ] && [ "$(tr ' ' '\n' <<<"$clusters" | sort -u | grep -c .)" = 1 ]
}

holds() { # CONTAINER KEY
    ask "$1" /v1/query -d "{\"op\":\"get\",\"key\":\"$2\"}" | grep -q '"found":true'
}

put() { # CONTAINER KEY
    ask "$1" '/v1/propose?timeout=10s' -d "{\"op\":\"put\",\"key\":\"$2\",\"value\":1}"
}

all_hold() {
    local at
    for at in $(containers); do
        holds "$at" "$1" || return 1
    done
}

docker image inspect raftd >/dev/null 2>&1 || build_image
# The command writes .env beside the compose file. With a copy, a user's file stays as it is.
copy=$(mktemp -d)
trap 'finish; rm -rf "$log" "$copy"' EXIT
cp --parents server/package/{env-file,scale}.sh "$copy"
cp "$compose_file" "$copy/new.yml"
git show "$released:$compose_file" >"$copy/$compose_file"
cd "$copy"
unset NODES
printf '# kept\nOTHER_NODES=1' >server/package/.env
scale() {
    PROJECT=$project server/package/scale.sh "$1" >"$log" 2>&1
}
plain_up_keeps() { # COUNT
    "${compose[@]}" up -d >"$log" 2>&1 && [ "$(containers | wc -l)" = "$1" ]
}

"${compose[@]}" up -d >"$log" 2>&1 || fail "three containers start"
until_true 60 "three identical containers are one cluster" vote 3
[ "http://$("${compose[@]}" port --index 1 raftd 8001)" = "$(url "$(container 1)")" ] || fail "compose tells where node 1 listens"
put "$(container 1)" first >/dev/null || fail "a command is taken"
until_true 20 "all have it" all_hold first

mv new.yml $compose_file
run_compose up -d
until_true 90 "the new file finds the data of the released one" all_hold first
has_names() {
    [ "$(docker exec "$(container 1)" raftctl status | awk 'NR > 2 { print $NF }' | sort -V)" = "$(containers)" ]
}
until_true 60 "the nodes have the names of their containers" has_names
until_true 30 "raftctl accepts such a name" docker exec "$(container 1)" raftctl transfer "$(container 2)"

scale 5 || fail "two more start: $(cat "$log")"
plain_up_keeps 5 || fail "a plain up keeps them"
check "a plain up keeps them"
until_true 60 "two more are taken in" vote 5

killed=$(container 2)
docker kill "$killed" >/dev/null
until_true 30 "the others go on without one" put "$(container 1)" without
docker start "$killed" >/dev/null
until_true 60 "it comes back" vote 5

addresses() {
    containers | xargs docker inspect -f '{{.Name}} {{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' | sort
}
before=$(addresses)
names=$(containers)
# shellcheck disable=SC2086
docker stop -t 15 $names >/dev/null
sort -rV <<<"$names" | while read -r name; do # In another order, because addresses are given out in order.
    docker start "$name" >/dev/null
done
[ "$before" != "$(addresses)" ] || fail "the containers have other addresses"
check "the containers have other addresses, each one that another had"
until_true 90 "all find each other again" vote 5
until_true 20 "nothing is lost" all_hold first

lost=$(container 3)
read -r id _ _ <<<"$(status "$lost")"
directory=$(docker exec "$lost" readlink /var/lib/raftd/node)
docker rm -f -v "$lost" >/dev/null
docker exec "$(container 1)" rm -r "$directory"
plain_up_keeps 5 || fail "a container starts in its place"
until_true 60 "a node that has lost its data joins with another ID" vote 6
ask "$(container 1)" "/v1/members/$id" -X DELETE >/dev/null || fail "the lost one is removed"
until_true 30 "the lost one is removed" vote 5

last=$(container 5)
scale 3 || fail "the command for it scales down: $(cat "$log")"
grep -q "container $last" "$log" || fail "it names the containers that go"
[ "$(cat server/package/.env)" = $'# kept\nOTHER_NODES=1\nNODES=3' ] || fail ".env has the number, and its other lines"
check ".env has the number, and its other lines"
until_true 30 "three are left, and vote" vote 3
[ "$(docker exec "$(container 1)" ls -A /var/lib/raftd-nodes | wc -l)" = 3 ] || fail "the data of removed nodes is deleted"
down_and_up # The containers had the numbers 1, 2 and 4, so one node gets another name.
until_true 90 "down and up keep the data" all_hold first
until_true 60 "and the members" vote 3
until_true 60 "the nodes have the names of their new containers" has_names
echo "containers by the service's name: $checks checks passed"
