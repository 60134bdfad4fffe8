#!/usr/bin/env bash
# Runs the commands of docs/containers.md for one machine word for word, from top to bottom, in a copy of the tree. They use the page's own names,
# so the test is skipped if a container or volume has one of them. host.sh tests the rest of the page.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh

command -v openssl >/dev/null || skip "there is no openssl"
require_free_ports 800{1..5}
if grep -Eq '^(raftd($|-(tls|scale)[-_])|jobs[-_])' <<<"$(docker ps -a --format '{{.Names}}' && docker volume ls -q)"; then
    skip "a container or volume has a name that the page uses"
fi

work=$(mktemp -d)
mkdir "$work/$project" # Compose names the project of docker-compose.yml after this folder.
cp -a Dockerfile .dockerignore docker-compose.yml Makefile VERSION .ci admin-ui api server storage tests "$work/$project"
cd "$work/$project"
rm -f server/package/.env
compose=("${compose[@]:0:${#compose[@]}-4}") # Without the project and the file, which the page chooses.
finish() {
    {
        docker rm -f raftd
        docker volume rm raftd
        "${compose[@]}" -p "$project" down --volumes
        "${compose[@]}" -p jobs down --volumes
        "${compose[@]}" -p raftd-tls -f server/package/docker-compose.tls.yml down --volumes
        "${compose[@]}" -p raftd-scale -f server/package/docker-compose.scale.yml down --volumes
        docker run --rm --user 0 -v "$PWD:/tree" raftd rm -rf /tree/certs # The page gives it to another user.
    } >/dev/null 2>&1 || true
    rm -rf "$work"
}
diagnose() {
    tail -n 30 "$log"
    docker ps -a
}

# One file for each block of commands.
awk -v work="$work" '
    /^## Three hosts/ { exit }
    /^```/ { file = $0 == "```sh" ? sprintf("%s/block-%02d", work, ++count) : ""; next }
    file { print >file }' "$page"
[ "$(id -u)" != 0 ] || sed -i 's/sudo //g' "$work"/block-*
for block in "$work"/block-*; do
    first=$(sed -n '1{s/  *#.*//;p}' "$block")
    timeout 900 bash -ec "$(sed "s/docker compose/${compose[*]}/g" "$block")" </dev/null >"$log" 2>&1 || fail "$first"
    check "$first"
done
[ -z "$(docker ps -q --filter "name=^(raftd$|raftd-(tls|scale)[-_]|jobs[-_]|${project}[-_])")" ] || fail "the page stops every container that it starts"
check "the page stops every container that it starts"
echo "the page about containers: $checks checks passed"
