#!/usr/bin/env bash
# The compose file for several hosts, on one of them, as docs/containers.md describes: a bundle in a mounted folder, an option in .env, status
# and a backup by `exec`, a revoked token, a lost volume, and the way without TLS.
set -euo pipefail
cd "$(dirname "$0")/../../.."
host=$(mktemp -d)
cp server/package/docker-compose.host.yml "$host/docker-compose.yml"
# shellcheck disable=SC2034
compose_file=$host/docker-compose.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh
trap 'finish; rm -rf "$log" "$host"' EXIT
if (exec 3<>/dev/tcp/127.0.0.1/8001) 2>/dev/null; then
    skip "port 8001 is taken"
fi

make dist-image "DIST=$host" >"$log" 2>&1 || { tail -n 30 "$log" >&2; fail "make image builds it"; }
docker load -i "$host"/raftd-image_*.tar.gz | grep raftd:latest >/dev/null || fail "the engine loads the image's file"
check "make image builds it, and the engine loads its file"
mkdir -m 700 "$host/folder"
(bundler=$PWD/server/package/raftd-bundle && cd "$host/folder" && "$bundler" 127.0.0.1 127.0.0.2 >"$log" 2>&1) || fail "raftd-bundle makes a bundle"
cd "$host"
cp folder/127.0.0.1.bundle .
# The page's cluster has only this host here.
sed -E 's/,2=[^ ]*//; s/10\.0\.0\./127.0.0./g' "$page" >page.md
page=$host/page.md
{ sed -n '/^ID=1/,/^RAFTD_JOIN=/s/ *#.*//p' "$page" && echo RAFTD_MACHINE=etcd; } >.env
RAFTCTL_TOKEN=$(cat folder/admin.token)
export RAFTCTL_TOKEN CURL_CA_BUNDLE=$host/folder/trusted.pem
from_page one-top-level
[ -z "$(find secrets/tokens secrets/node.key -perm /077)" ] || fail "only the node's user can read the secrets"
until_true 60 "it is healthy" healthy 1
[ "$(curl -s -o /dev/null -w '%{http_code}' https://127.0.0.1:8001/v1/status)" = 401 ] || fail "it requires a token"
check "it requires a token"
"${compose[@]}" exec -T -e RAFTCTL_TOKEN raftd raftctl status >"$log" 2>&1 || fail "raftctl gets a token through exec"
check "raftctl gets a token through exec"
[ "$("${compose[@]}" exec -T raftd cat /var/lib/raftd/machine)" = etcd ] || fail "RAFTD_MACHINE in .env takes effect"
check "RAFTD_MACHINE in .env takes effect"
"${compose[@]}" exec -T -e RAFTCTL_TOKEN raftd raftctl snapshot save - >raftd.snapshot 2>"$log" || fail "it is backed up"
[ -s raftd.snapshot ] || fail "it is backed up"
check "it is backed up"

reader=a-token-of-the-reader
echo "read $reader" >>secrets/tokens
reader_gets() { # STATUS
    [ "$(curl -s -m 10 -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $reader" https://127.0.0.1:8001/v1/status)" = "$1" ]
}
until_true 20 "a token works" reader_gets 200
sed -i '/^read /d' secrets/tokens # sed renames a new file over the old one.
until_true 20 "a revoked token stops working" reader_gets 401

run_compose down --volumes
run_compose up -d
is_waiting() {
    "${compose[@]}" logs | grep 'which joins'
}
until_true 60 "after the loss of all volumes, it creates no cluster" is_waiting

run_compose down --volumes
printf 'ID=1\nRAFTD_ADVERTISE=http://127.0.0.1:8001\nRAFTD_JOIN=http://raftd:8002\n' >.env
! "${compose[@]}" run --rm raftd >"$log" 2>&1 || fail "it does not start with plain URLs"
grep -q 'has no TLS.*RAFTD_INSECURE' "$log" || fail "it names the ways on"
check "it does not start with plain URLs, and names the ways on"
sed -i '/^RAFTD_JOIN=/d' .env
sed -n '/^RAFTD_INSECURE=/,/^RAFTD_TLS_CA=/p' "$page" >>.env
"${compose[@]}" up -d >"$log" 2>&1 || fail "it starts with the page's lines"
until_true 60 "with the page's lines, it serves without TLS" curl -sf -m 10 http://127.0.0.1:8001/readyz
"${compose[@]}" exec -T -e RAFTCTL_TOKEN raftd raftctl status >"$log" 2>&1 || fail "raftctl then uses http through exec"
check "raftctl then uses http through exec"
echo "the container of one host: $checks checks passed"
