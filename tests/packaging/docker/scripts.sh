#!/usr/bin/env bash
# Checks the compose files, and the calls that image.sh and scale.sh make. Stand-ins for docker and curl record the calls, so this needs no engine.
set -euo pipefail
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp server/package/{image,scale}.sh "$work"
cp -r tests/packaging/docker/stand-ins "$work"
files=(docs/containers.md server/package/docker-compose.*.yml)
checks=0
expect() { # DESCRIPTION COMMAND...
    "${@:2}" || {
        echo "not ok: $1" >&2
        exit 1
    }
    checks=$((checks + 1))
    echo "ok $checks: $1"
}

expect "each command for a file in server/package names a project" test -z "$(grep -h -e '-f server/package/docker-compose' "${files[@]}" | grep -v ' -p ')"
expect "each compose file checks that a node is ready" test -z "$(grep -L -e 'health, --ready' docker-compose.yml "${files[@]:1}")"
expect "no compose file pulls the image" test -z "$(grep -L 'pull_policy: never' docker-compose.yml "${files[@]:1}")"

missing_options() { # COMPOSE_FILE OPTION...: prints the options of raftd, except those given, whose variables the file does not have.
    local option
    # shellcheck disable=SC2016 # The backticks are Markdown.
    sed -n 's/^| `--\([a-z0-9-]*\).*<br>`RAFTD_.*/\1/p' docs/options.md | while read -r option; do
        [[ " ${*:2} " == *" $option "* ]] || grep -qE "^[^#]*\bRAFTD_$(tr a-z- A-Z_ <<<"$option")[,}:]" "$1" || echo "$option"
    done
}
fixed=(id cluster listen data-dir insecure)
expect "the file for several hosts has every option" test -z "$(missing_options server/package/docker-compose.host.yml "${fixed[@]}")"
# On one machine all nodes get the same variables, and no folder for secrets is mounted.
fixed+=(advertise client-url join learner restore discover expect backup-{dir,every,keep} token-file tokens-optional audit-{log,writes} tls-{cert,key,ca,optional})
expect "the file for three nodes has every shared option" test -z "$(missing_options docker-compose.yml "${fixed[@]}")"
expect "so has the file for TLS" test -z "$(missing_options server/package/docker-compose.tls.yml "${fixed[@]}")"
expect "so has the file for identical nodes" test -z "$(missing_options server/package/docker-compose.scale.yml "${fixed[@]}" replace)"
expect "so has the file for Patroni" test -z "$(missing_options server/package/docker-compose.patroni.yml "${fixed[@]}" machine)"
cd "$work"
export PATH=$work/stand-ins:$PATH CALLS=$work/calls
unset NODES

export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=remote.origin.url
for url in https://example.org/raftd.git https://user:p@ssword@example.org/raftd.git 'https://example.org/raftd.git?token=secret'; do
    : >calls
    GIT_CONFIG_VALUE_0=$url ./image.sh 1.2.3
    expect "the label has no secret of $url" grep -q ' SOURCE=https://example.org/raftd.git ' calls
done
unset GIT_CONFIG_COUNT
: >calls
./image.sh 1.2.3 linux/amd64 linux/arm64
expect "of several platforms, the engine's own gets the plain tags" \
    test "$(grep -o -e '--platform .*' calls)" = "--platform linux/amd64 -t raftd:1.2.3-amd64 -t raftd -t raftd:1.2.3 -t raftd:1.2 .
--platform linux/arm64 -t raftd:1.2.3-arm64 ."

echo 3 >containers
: >calls
./scale.sh 8 >output
expect "at most two nodes start together, and only when all others are ready" \
    test "$(grep -o 'raftd=[0-9]*\|readyz' calls | uniq -c | xargs)" = "1 raftd=3 3 readyz 1 raftd=5 5 readyz 1 raftd=7 7 readyz 1 raftd=8 8 readyz"
expect "a rejection ends the command" test "$(REJECTED=6 ./scale.sh 3 >output 2>&1 || echo $?)" = 1
expect "it shows the node's reason" grep -q 'node 6.*no majority would respond' output
expect ".env has the number of containers that are left" test "$(cat .env containers | xargs)" = "NODES=6 6"
echo "the scripts for containers: $checks checks passed"
