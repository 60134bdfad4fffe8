#!/usr/bin/env bash
# The compose file with PostgreSQL: a primary and a replica, and the replica takes over.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=server/package/docker-compose.patroni.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh

for port in 8001 5432 5433; do
    if (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
        skip "port $port is taken"
    fi
done

patroni_lists() { # PATTERN SERVICE
    "${compose[@]}" exec -T "$2" patronictl list | grep -Eq "$1"
}
find_primary() { # SERVICE: queries it, and prints the name of the primary's service.
    "${compose[@]}" exec -T "$1" patronictl list -f json | python3 -c '
import json, sys
print(*[member["Member"] for member in json.load(sys.stdin) if member["Role"] == "Leader"])'
}

build_image
"${compose[@]}" up -d >"$log" 2>&1 || fail "the containers start"
until_true 120 "there is a synchronous replica" patroni_lists 'Sync Standby' postgres1
leader=$(find_primary postgres1)
other=postgres$((3 - ${leader#postgres}))
"${compose[@]}" kill "$leader" >"$log" 2>&1
until_true 60 "the replica takes over" patroni_lists "$other .*Leader" "$other"
echo "containers with PostgreSQL: $checks checks passed"
