#!/usr/bin/env bash
# One container without options: it has a token, its health check finds another port, and other programs run. A token file that is
# replaced outside is reported.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=docker-compose.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh

name=raftd-test-$$
secret=$(mktemp -d)
trap 'docker rm -f -v "$name" >/dev/null 2>&1 || true; finish; rm -rf "$log" "$secret"' EXIT

url() {
    echo "http://$(docker port "$name" 8001/tcp | head -n 1)"
}

start() { # Arguments of docker run.
    docker rm -f -v "$name" >/dev/null 2>&1 || true
    docker run -d --name "$name" "$@" >/dev/null
}

is_healthy() {
    [ "$(docker inspect -f '{{.State.Health.Status}}' "$name")" = healthy ]
}

build_image
start -p 127.0.0.1::8001 raftd
answers() {
    token=$(docker logs "$name" 2>/dev/null | sed -n 's/.*Bearer \([0-9a-f]*\).*/\1/p' | tail -n 1)
    [ "$(curl -s -o /dev/null -w '%{http_code}' "$(url)/v1/status")" = 401 ] && curl -sf -H "Authorization: Bearer $token" "$(url)/v1/status"
}
until_true 30 "without options it takes requests with the token that it has printed" answers
docker restart "$name" >/dev/null
until_true 30 "the token stays" answers
docker exec -e RAFTCTL_TOKEN="$token" "$name" raftctl snapshot save - >"$secret/backup" || fail "a backup goes to standard output"
[ -s "$secret/backup" ] || fail "a backup goes to standard output"
check "a backup goes to standard output"
[ "$(docker run --rm raftd sh -c 'touch /backups/a && echo written')" = written ] || fail "the folder for backups can be written"
check "the folder for backups can be written"
grep -q "user 1234 and group 55" <<<"$(docker run --rm --user 1234:55 raftd 2>&1)" || fail "an error of permission names user and group"
check "an error of permission names user and group"
docker run --rm raftd raftd --version | grep -q "^raftd " || fail "a program can be named"
check "a program can be named"
! docker run --rm raftd health >/dev/null 2>&1 || fail "a subcommand of raftd can be given"
check "a subcommand of raftd can be given"

start raftd --listen 0.0.0.0:9001 --advertise http://localhost:9001 --insecure
until_true 30 "the health check finds another port" is_healthy

echo "admin first" >"$secret/tokens"
chmod -R a+rX "$secret"
start -v "$secret/tokens:/tokens" raftd --token-file /tokens --listen 0.0.0.0:8001 --advertise http://localhost:8001
until_true 30 "it starts with a mounted token file" is_healthy
echo "admin second" >"$secret/new"
chmod a+r "$secret/new"
mv "$secret/new" "$secret/tokens"
says_so() {
    docker logs "$name" 2>&1 | grep -q "mount the folder that it is in"
}
until_true 10 "it says that it does not see the new one" says_so
echo "one container: $checks checks passed"
