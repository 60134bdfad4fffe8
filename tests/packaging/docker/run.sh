#!/usr/bin/env bash
# Everything that needs a container engine, or the scripts that are named. `.ci/engine tests/packaging/docker/run.sh` starts one where none runs.
set -euo pipefail
cd "$(dirname "$0")/../../.."
[ -n "${TEST_SUMMARIZED:-}" ] || exec tests/summarize tests/packaging/docker/run.sh "$@"
in_turn() {
    local script
    for script; do
        tests/run-test "containers/$(basename "$script" .sh)${variant:-}" "$script" || return 1
    done
}
with_compose_2() { # SCRIPT...: Debian 12 has compose 1.29, so this repeats them with the newer one from conda-forge.
    local programs
    if docker compose version >/dev/null 2>&1; then
        echo "skipped: containers: compose 1.29, since the scripts prefer docker compose"
    elif command -v micromamba >/dev/null && programs=$(flock "$others" tests/fetch compose docker-compose=2); then
        PATH=$programs:$PATH variant=-compose-2 in_turn "$@"
    else
        echo "skipped: containers: compose 2 is not installed"
    fi
}
if [ $# -gt 0 ]; then
    in_turn "$@"
    exit
fi
in_turn tests/packaging/docker/{scripts,env-file,guards,replica,single}.sh # The last one builds the image, which the others find.
# They mostly wait, so they run side by side: those that need the ports 8001 to 8003, and those that take any.
others=$(mktemp -d)
trap 'rm -rf "$others"' EXIT
# A group marks its failure in a file, since bash may forget the status of a job that ended long ago.
mark_failure() {
    touch "$others/failed"
}
{ in_turn tests/packaging/docker/{scale,etcd,jobs,auction,file}.sh tests/packaging/debian/systemd.sh || mark_failure; } >"$others/1" 2>&1 &
{ { in_turn tests/packaging/docker/resize.sh && with_compose_2 tests/packaging/docker/{resize,scale}.sh; } || mark_failure; } >"$others/2" 2>&1 &
{ { in_turn tests/packaging/docker/advice.sh && with_compose_2 tests/packaging/docker/advice.sh; } || mark_failure; } >"$others/3" 2>&1 &
in_turn tests/packaging/docker/{three,first-day,second,restore,host,page,image,tls,patroni}.sh || mark_failure
with_compose_2 tests/packaging/docker/{first-day,second}.sh || mark_failure
wait
cat "$others"/*
[ ! -e "$others/failed" ]
