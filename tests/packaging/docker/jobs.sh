#!/usr/bin/env bash
# deploy.sh runs the example under the main compose file: with tokens, through an edit and a replacement, and on the data of its last release
# as a Machine. The test works in a copy of the tree, because the script writes .env.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=docker-compose.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh
require_free_ports 8701 8702 8703
top=$PWD
page=$top/docs/machine-interface.md
example=server/machine/examples/jobs
copy=$(mktemp -d)
app="$copy/my code/$project"
mkdir -p "$copy/clone" "$app"
cp -a Dockerfile .dockerignore docker-compose.yml Makefile VERSION .ci admin-ui api server storage "$copy/clone"
cd "$copy/clone"
trap 'cd "$copy/clone"; finish; docker rmi "raftd-$project" "$project"{_,-}node{1,2,3} >/dev/null 2>&1 || true; rm -rf "$log" "$copy"' EXIT
export RAFTCTL_TOKEN=admin-0123456789abcdef

post() { # NODE PATH BODY
    curl -sf -H "Authorization: Bearer $RAFTCTL_TOKEN" -d "$3" "http://127.0.0.1:870$1/v1/$2"
}

has_tasks() { # NODE PATTERN
    [[ $(post "$1" 'query?consistency=stale' '{"op":"show"}') =~ $2 ]]
}

doctor_advises() { # SERVICE TEXT
    [[ $("${compose[@]}" exec -T -e RAFTCTL_TOKEN "$1" raftctl doctor </dev/null) == *"$2"* ]]
}

has_only_code() {
    docker run --rm "raftd-$project" sh -c "test -f /app/models/orders/__init__.py && ! grep -r $RAFTCTL_TOKEN /app"
}

describe_deployment() {
    cat .env
    docker images -q "raftd-$project"
    containers | xargs docker inspect -f '{{.Id}} {{.State.StartedAt}}'
}

run() { # COMMAND...
    "$@" >"$log" 2>&1 </dev/null || fail "$*: $(tail -n 30 "$log")"
}

rejects() { # WHAT MESSAGE COMMAND...
    if "${@:3}" >"$log" 2>&1 || ! grep -qF "$2" "$log"; then
        fail "$1: $(tail -n 30 "$log")"
    fi
    check "$1"
}

rejects_edit() { # WHAT MESSAGE SED_SCRIPT [FILE]
    local before file=$app/${4:-jobs.py}
    before=$(describe_deployment)
    sed -i.good "$3" "$file"
    rejects "$1 is rejected" "$2" server/package/deploy.sh "$app"
    mv "$file.good" "$file"
    [ "$(describe_deployment)" = "$before" ] || fail "$1 changes nothing"
}

# -- A new cluster --
cp -a $example/. "$app"
mkdir -p "$app/models/orders"
touch "$app/models/orders/__init__.py"
sed -i '/^from raftd/i import models.orders' "$app/jobs.py"
mkdir -m 755 secrets
printf '%s\n' "admin $RAFTCTL_TOKEN" "peer peer-0123456789abcdef" | install -m 644 /dev/stdin secrets/tokens
cp -R secrets secrets/tokens "$app"
printf '%s\n' RAFTD_PORT_PREFIX=870 SECRETS_MOUNT=./secrets RAFTD_TOKEN_FILE=/secrets/tokens >"$app/.env"
rejects "options in the wrong .env are not dropped silently" "would have no effect" server/package/deploy.sh "$app"
mv "$app/.env" .
echo 'ENV RAFTD_AUDIT_LOG=-' >>"$app/Dockerfile"
rejects "nor are options in the Dockerfile" "Dockerfile would have no effect" server/package/deploy.sh "$app"
cp $example/Dockerfile "$app"
run server/package/deploy.sh "$app"
[[ $(tail -n 1 "$log") != *"needs no token"* ]] || fail "a cluster with tokens is not called open"
post 1 propose '{"op":"add","task":"dishes"}' >/dev/null || fail "a job is added"
rejects "a request needs a token" 401 curl -fsS -d '{"op":"show"}' http://127.0.0.1:8701/v1/query
run has_only_code
run docker run --rm raftd sh -c '! command -v python3 && ! command -v node'
check "the image has no token, and the base image no interpreter"
rejects "another folder does not take over the cluster" "belongs to another cluster" server/package/deploy.sh $example
rejects_edit "a syntax error" SyntaxError 's/^def /df /'
rejects_edit "code without run()" "would not start" 's/[.]run()//'
rejects_edit "another name" "this node runs the Service other" 's/Service("jobs")/Service("other")/'
rejects_edit "another data directory" "outside the nodes' volumes" 's|^USER raftd|&\nENV RAFTD_DATA_DIR=/backups|' Dockerfile
rejects_edit "a volume for the code" "have no VOLUME" 's|^USER raftd|&\nVOLUME /app|' Dockerfile
rejects_edit "another entry point" "have no ENTRYPOINT" 's|^USER raftd|&\nENTRYPOINT ["raftd"]|' Dockerfile
rejects_edit "another signal" "have no STOPSIGNAL" 's|^USER raftd|&\nSTOPSIGNAL SIGQUIT|' Dockerfile
rejects_edit "an unknown user" "does not start" 's/^USER raftd/USER unknown/' Dockerfile
rejects_edit "another user" "USER raftd" '/^USER raftd/d' Dockerfile

# -- Runs that overlap. The first pauses after its checks --
mkdir "$copy/pausing" "$copy/unlocked"
install /dev/stdin "$copy/pausing/docker" <<END
#!/bin/sh
[ "\$1" != tag ] || { touch "$copy/paused" && while [ -e "$copy/paused" ]; do sleep 0.1; done; }
exec "$(command -v docker)" "\$@"
END
install /dev/stdin "$copy/unlocked/flock" <<<'#!/bin/sh'
PATH=$copy/pausing:$PATH timeout 300 server/package/deploy.sh "$app" >"$copy/first" 2>&1 </dev/null &
first=$!
until_true 120 "the first run has checked its code" test -e "$copy/paused"
timeout 300 server/package/deploy.sh "$app" >"$copy/second" 2>&1 </dev/null &
until_true 60 "a second run waits for it" grep -q "Waiting for another run" "$copy/second"
PATH=$copy/unlocked:$PATH rejects_edit "a syntax error in a run without the lock" SyntaxError 's/^def /df /'
[[ $(tail -n 1 "$copy/second") == Waiting* ]] || fail "the second run builds nothing meanwhile"
kill $!
rm "$copy/paused"
wait $first || fail "the first run starts the code that it has checked: $(tail -n 30 "$copy/first")"

# -- Backups, edits and lost nodes --
page=$top/docs/containers.md from_page 'snapshot save'
! (RAFTCTL_TOKEN='' page=$top/docs/containers.md from_page 'snapshot save') 2>/dev/null || fail "a backup needs a token"
[ -s raftd.snapshot ] || fail "a failed backup keeps the previous one"

run_compose kill
rm "$app/.dockerignore"
sed -i 's/"task": task/"task": task.upper()/' "$app/jobs.py"
run server/package/deploy.sh "$app"
run has_only_code
post 2 propose '{"op":"add","task":"windows"}' >/dev/null || fail "another job is added"
until_true 60 "the data survives a crash, and an edit affects only new commands" has_tasks 3 'dishes.*WINDOWS'
run_compose rm --stop --force node2
run docker volume rm "${project}_node2"
timeout 300 server/package/deploy.sh "$app" >"$copy/waiting" 2>&1 </dev/null &
until_true 120 "with a lost volume, the script points to the doctor" grep -q "raftctl doctor" "$copy/waiting"
flock -n server/package true || fail "a run that waits for a node does not block the next one"
kill $!
run server/package/replace.sh node2
until_true 60 "a replaced node has the data" has_tasks 2 'dishes.*WINDOWS'
run_compose kill node1
until_true 60 "without node 1, the doctor on another node has the command to start it" doctor_advises node2 "-p $project up -d --no-recreate node1"
run_compose up -d --no-recreate node1
until_true 60 "that command works" has_tasks 1 'dishes.*WINDOWS'
run_compose rm --stop --force node1
run docker volume rm "${project}_node1"
rejects_edit "a name that only an empty node accepts" "belongs to the Service jobs" 's/Service("jobs")/Service("other")/'
run_compose down --volumes

# -- The data of 0.6.0, from its own compose file --
echo RAFTD_PORT_PREFIX=870 >.env
cd "$app"
git -C "$top" archive 8f5df06b:$example | tar -x
sed -i 's/127.0.0.1:800/127.0.0.1:870/' docker-compose.yml
run_compose up --build -d
until_true 60 "the released example takes a job" post 1 propose '{"op":"add","task":"laundry"}'
run_compose kill
cp -R "$top/$example/." .
rejects "after a pull, compose prints the step" "$(grep '^sed .*jobs.py' "$top/CHANGELOG.md")" "${compose[@]}" up --build -d
cd "$copy/clone"
rejects "without the step, the script points to it" "Move from a Machine" server/package/deploy.sh "$app"
(cd "$app" && page=$top/CHANGELOG.md from_page s/Service/Machine/)
run server/package/deploy.sh "$app"
[[ $(tail -n 1 "$log") == *"needs no token"* ]] || fail "the last line says that the cluster is open"
until_true 60 "after the step, the data opens" has_tasks 2 laundry

page=$top/docs/containers.md from_page 'snapshot save'
cp $example/jobs.py "$app"
run_compose build
rejects "a node is not replaced by one that cannot join" "Move from a Machine" server/package/replace.sh node2
run_compose stop
rejects "a node is not recovered with code that rejects its data" "Move from a Machine" server/package/recover.sh node2
from_page restore.sh
[[ $(curl -sf http://127.0.0.1:8701/v1/status) == *'"service":true'* ]] || fail "the restored cluster runs the service"
until_true 60 "its backup restores into the service" has_tasks 3 laundry
echo "the job queue: $checks checks passed"
