#!/usr/bin/env bash
# A copy of the example folder runs its Python program on three nodes, and keeps its data through an edit. single.sh builds the base image.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=docker-compose.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh
copy=$(mktemp -d)
cp -a server/machine/examples/jobs/. "$copy"
cd "$copy"
trap '"${compose[@]}" down --volumes --rmi local >/dev/null 2>&1; rm -rf "$log" "$copy"' EXIT
sed -i 's/127.0.0.1:800[123]:/127.0.0.1::/' docker-compose.yml # Other tests use those ports meanwhile.

post() { # NODE PATH BODY
    curl -sf -d "$3" "http://$(docker port "$(containers | sed -n "$1p")" 8001/tcp)/v1/$2"
}

docker run --rm raftd sh -c '! command -v python3 && ! command -v node' || fail "the base image has no interpreter"
check "the base image has no interpreter"
run_compose up --build -d
until_true 60 "three nodes are healthy" healthy 3
post 1 propose '{"op":"add","task":"dishes"}' >/dev/null || fail "a job is added"

run_compose stop
sed -i 's/"task": task/"task": task.upper()/' jobs.py
run_compose up --build -d
until_true 60 "they are healthy after an edit" healthy 3
post 2 propose '{"op":"add","task":"windows"}' >/dev/null || fail "another job is added"
[[ $(post 3 query '{"op":"show"}') == *dishes*WINDOWS* ]] || fail "the data stays, and the edit affects only new commands"
check "the data stays, and the edit affects only new commands"
echo "the job queue: $checks checks passed"
