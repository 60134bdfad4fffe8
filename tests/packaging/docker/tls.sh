#!/usr/bin/env bash
# The compose file with TLS: three nodes with certificates form a cluster; without the authority, or by plain HTTP, nobody is answered.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=server/package/docker-compose.tls.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh

command -v openssl >/dev/null || skip "there is no openssl"
[ ! -e certs ] || skip "there is a folder certs already"
for port in 8001 8002 8003; do
    if (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
        skip "port $port is taken"
    fi
done
trap 'finish; rm -rf "$log" certs' EXIT

ask() { # PORT PATH [CURL ARGUMENT...]
    local port=$1 path=$2
    shift 2
    curl -sf -m 15 --cacert certs/ca.pem "$@" "https://localhost:$port$path"
}

build_image
from_page certs.sh
for port in 8001 8002 8003; do
    until_true 60 "node on port $port is ready, by https" ask $port /readyz
done
until_true 60 "all containers are healthy" healthy 3
ask 8002 /v1/propose -d '{"op":"put","key":"a","value":1}' >/dev/null || fail "a command is taken"
down_and_up
until_true 60 "a node is ready after down and up" ask 8003 /readyz
ask 8003 /v1/query -d '{"op":"get","key":"a"}' | grep -q '"value":1' || fail "another node has it"
check "another node has it"
! curl -sf -m 5 http://localhost:8001/readyz >/dev/null 2>&1 || fail "plain HTTP is not answered"
check "plain HTTP is not answered"
! curl -sf -m 5 https://localhost:8001/readyz >/dev/null 2>&1 || fail "without the authority it is not trusted"
check "without the authority it is not trusted"
first=$(containers | sed -n 1p)
[ "$(docker exec "$first" sh -c 'cat /certs/*.key')" = "$(cat certs/node1.key)" ] || fail "a node sees no key but its own"
check "a node sees no key but its own"
[ "$(docker exec "$first" raftctl snapshot save - 2>"$log" | wc -c)" -gt 0 ] || fail "raftctl takes a backup by exec"
check "raftctl takes a backup by exec"
echo "containers with TLS: $checks checks passed"
