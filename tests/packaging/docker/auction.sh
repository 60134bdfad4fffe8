#!/usr/bin/env bash
# Starts a copy of the example server/machine/examples/auction under compose, with its page. The test works in a copy of the tree, because
# the script writes .env.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=docker-compose.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh
require_free_ports 871{0..3}
copy=$(mktemp -d)
app="$copy/my code/$project"
origin=http://localhost:8710
mkdir -p "$copy/clone" "$app"
cp -a Dockerfile .dockerignore docker-compose.yml Makefile VERSION .ci admin-ui api server storage "$copy/clone"
cd "$copy/clone"

list_page_containers() {
    docker ps -q --filter publish=8710 --filter "ancestor=raftd-$project"
}

clean_up() {
    list_page_containers | xargs -r docker rm -fv
    finish
    docker rmi "raftd-$project"
    rm -rf "$log" "$copy"
}
trap 'clean_up >/dev/null 2>&1 || true' EXIT

post() { # NODE PATH BODY
    curl -sf -H "Origin: $origin" -d "$3" "http://127.0.0.1:871$1/v1/$2"
}

has_result() { # NODE QUERY TEXT
    [[ $(post "$1" query "$2") == *"$3"* ]]
}

has_started_or_ended() {
    grep -q "page is at $origin/" "$copy/output" || ! kill -0 "$script"
}

cp -a server/machine/examples/auction/. "$app"
echo RAFTD_PORT_PREFIX=871 >.env
"$app/start.sh" compose >"$copy/output" 2>&1 </dev/null &
script=$!
until_true 900 "the script has deployed the folder" has_started_or_ended
kill -0 $script || fail "the script serves the page: $(tail -n 30 "$copy/output")"
for path in '' page.mjs raftd-client/raftd.js raftd-client/src/client.js; do
    curl -sf -o /dev/null "$origin/$path" || fail "the page's server has /$path"
done
[ "$(curl -sf $origin/urls)" = http://127.0.0.1:8711,http://127.0.0.1:8712,http://127.0.0.1:8713 ] || fail "the page gets the nodes' URLs"
check "the page is served with its library"
docker run --rm -w /app "raftd-$project" node --test >"$log" 2>&1 || fail "the unit test passes in the image: $(cat "$log")"
check "the unit test passes in the image"

id=$(post 1 propose '{"op":"open","title":"Lamp","seconds":15}' | sed 's/.*"result":\([0-9]*\).*/\1/')
post 2 propose '{"op":"bid","id":'"$id"',"bidder":"Ann","amount":5}' >/dev/null || fail "the page's origin may bid"
run_compose kill
run_compose up -d --force-recreate
until_true 60 "the auction closes after a crash of all nodes, and new containers admit the page" has_result 3 '{"op":"show"}' '"isClosed":true'
has_result 3 '{"op":"owed","bidder":"Ann"}' '"result":5}' || fail "the winner is charged once"

kill $script
wait $script || fail "the script ends without an error"
[ -z "$(list_page_containers)" ] || fail "the page's container ends with the script"
check "the page's container ends with the script"
echo "the auction: $checks checks passed"
