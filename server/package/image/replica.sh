#!/bin/sh
# Runs one of the identical nodes of docker-compose.scale.yml. The arguments go to raftd.
#
# Compose cannot give each replica a named volume, and `down` abandons anonymous ones. So all replicas share one named volume, with a data
# directory for each node. A container locks one of them while it runs. Its anonymous volume has only the link `node` to that directory.
set -eu
[ $$ != 1 ] || trap 'exit 143' TERM # As in container.sh.
shared=/var/lib/raftd-nodes
own=$RAFTD_DATA_DIR

# Up to 0.4.0 the anonymous volume had the data. The copy is named after the node's identity, so an interrupted move leaves no second one.
move_old_data() {
    copy=node-$(sha256sum <"$own/identity" | cut -c 1-12)
    if [ ! -e "$shared/$copy" ]; then
        rm -rf "$shared/.$copy"
        cp -a "$own" "$shared/.$copy"
        rm -rf "$shared/.$copy/lock" # After an interrupted move by 1.2.0 or earlier, it is a directory.
        sync -f "$shared"
        mv "$shared/.$copy" "$shared/$copy"
    fi
    sync "$shared"
    find "$own" -mindepth 1 ! -path "$own/identity" -delete
    rm "$own/identity"
}

# Sets `directory` to the one that a container of this name had last, or else to any free one, or else to a new one. raftd inherits the lock.
lock_directory() {
    for directory in $(grep -lsxF "$name" "$shared"/*/container | sed 's|/container$||') "$shared"/node-*; do
        [ -d "$directory" ] || continue
        exec 9<"$directory"
        ! flock -n 9 || return 0
    done
    directory=$(mktemp -d "$shared/node-XXXXXXXXXXXX")
    sync "$shared"
    exec 9<"$directory"
    flock 9
}

# Only the engine's DNS has the container's name. The node is shown under the host of its URL. Clients outside cannot resolve that name.
address=$(getent ahostsv4 "$(hostname)" | awk '{ print $1; exit }')
name=$(getent -s dns hosts "$address" | awk '{ sub(/\..*/, "", $2); print $2; exit }')
if [ -n "$name" ] && getent -s dns ahostsv4 "$name" | grep -qwF "$address"; then
    export RAFTD_ADVERTISE="${RAFTD_ADVERTISE:-http://$name:8001}" RAFTD_CLIENT_URL="${RAFTD_CLIENT_URL:-http://$address:8001}"
else
    name=$(hostname)
fi

exec 8<"$shared"
flock 8 # One container chooses at a time, so there are never more directories than containers have needed.
[ ! -e "$own/identity" ] || move_old_data
lock_directory
# A restart writes nothing here, so it works on a full disk.
grep -qsxF "$name" "$directory/container" || echo "$name" >"$directory/container"
[ "$(readlink "$own/node")" = "$directory" ] || ln -sfn "$directory" "$own/node"
RAFTD_DATA_DIR=$directory exec raftd "$@" 8<&-
