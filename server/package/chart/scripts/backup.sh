#!/usr/bin/env bash
# Saves a backup in /backups, verifies it, and removes old ones.
# shellcheck source=server/package/chart/scripts/common.sh
. /etc/raftd/scripts/common.sh
# shellcheck source=server/package/chart/scripts/backup-names.sh
. /etc/raftd/scripts/backup-names.sh

get_header() { # NAME
    awk -v name="$1:" 'tolower($1) == name { sub(/\r/, "", $2); value = $2 } END { print value }' /tmp/headers
}

remove_expired() {
    find . -maxdepth 1 -printf '%f\n' | select_expired | xargs -r rm --
}

require_tools raftctl curl awk date
cd /backups || exit
umask 027
remove_expired # So that a lower backup.keep frees a full volume.
find . -maxdepth 1 -name '*.partial' -mmin +60 -delete
partial=$HOSTNAME.partial
trap 'rm -f "$partial"' EXIT

call --max-time 3000 --dump-header /tmp/headers --output "$partial" "$service_url/v1/snapshot" ||
    fail "No backup was taken: no node is ready, the volume is full, or the download has failed. $(grep -as -m 1 '^{"type"' "$partial")"
[ "$(get_header raft-consistency)" = linearizable ] || fail "No backup was taken: the node has no leader, so it may lack writes."
sync "$partial"
raftctl snapshot verify "$partial" >/dev/null || fail "No backup was taken: the file is damaged, or raftctl could not read it (status $?)."

printf -v name 'raftd-%.8s-%016d-%s.snapshot' "$(get_header raft-cluster)" "$(get_header raft-index)" "$(date -u +%Y%m%dT%H%M%SZ)"
mv "$partial" "$name"
sync .
remove_expired
echo "Saved $name. The volume has:"
ls -l -- *.snapshot
