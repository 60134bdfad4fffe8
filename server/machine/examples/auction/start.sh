#!/usr/bin/env bash
# Starts three nodes on the ports 8001 to 8003, and the page on 8000. Run it at the top of a clone of raftd:
#
#   FOLDER/start.sh            with `make cluster`, and needs Node. Ctrl-C stops everything
#   FOLDER/start.sh compose    with deploy.sh, and needs only Docker. Ctrl-C stops the page, and `docker compose down` the nodes
#
# RAFTD_PORT_PREFIX=900, in the environment or the clone's .env, moves the ports to 9000 to 9003.
set -euo pipefail
if [[ ! -f server/package/deploy.sh || ${*:-compose} != compose ]]; then
    echo "usage, at the top of a clone of raftd: $0 [compose]" >&2
    exit 2
fi

# shellcheck source=server/package/env-file.sh
. server/package/env-file.sh
read_setting() { # NAME
    parse_env_file
    find_variable "$1" | grep .
}

stop_jobs() {
    for group in $(jobs -p); do kill -- "-$group" 2>/dev/null || true; done
    wait
}

app=$(cd "$(dirname "$0")" && pwd)
prefix=$(read_setting RAFTD_PORT_PREFIX) || prefix=800
port=${prefix}0
urls=http://127.0.0.1:${prefix}1,http://127.0.0.1:${prefix}2,http://127.0.0.1:${prefix}3
# The nodes reject requests from any other site's pages.
RAFTD_ALLOW_ORIGIN=$(read_setting RAFTD_ALLOW_ORIGIN) || RAFTD_ALLOW_ORIGIN=http://localhost:$port,http://127.0.0.1:$port
export RAFTD_ALLOW_ORIGIN

# Links the clone's library, unless you have installed the npm package.
mkdir -p "$app/node_modules"
[ -e "$app/node_modules/raftd-client" ] || ln -sfn "$PWD/api/javascript" "$app/node_modules/raftd-client"

if [ $# = 1 ]; then
    server/package/deploy.sh "$app"
    parse_env_file
    find_assignment RAFTD_ALLOW_ORIGIN >/dev/null || save_variable RAFTD_ALLOW_ORIGIN "$RAFTD_ALLOW_ORIGIN" # For later commands of compose.
    exec docker run --rm --no-healthcheck -p "127.0.0.1:$port:$port" "$(read_setting RAFTD_IMAGE)" node /app/serve.mjs 0.0.0.0 "$port" "$urls"
fi

make
# Each part gets a process group of its own. When one ends, or this script does, the trap stops the rest.
set -m
trap stop_jobs EXIT
make cluster PORT="${prefix}1" MACHINE="exec:node \"$app/auction.mjs\"" &
node "$app/serve.mjs" 127.0.0.1 "$port" "$urls" &
set +m
wait -n # Only Linux gets this far, because `make` builds raftd.
