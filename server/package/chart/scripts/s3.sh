#!/bin/sh
# Copies backups between /backups and S3, in rclone's image: s3.sh upload|download. rclone compares each file's checksum after the copy.
set -eu
# shellcheck source=server/package/chart/scripts/backup-names.sh
. /etc/raftd/scripts/backup-names.sh

remote=:s3:$S3_PATH
export RCLONE_CONFIG=/dev/null RCLONE_S3_ENV_AUTH=true RCLONE_S3_NO_CHECK_BUCKET=true RCLONE_TRANSFERS=1
if [ -n "$S3_ENDPOINT" ]; then
    export RCLONE_S3_ENDPOINT="$S3_ENDPOINT" RCLONE_S3_PROVIDER="${RCLONE_S3_PROVIDER:-Other}"
else
    export RCLONE_S3_PROVIDER="${RCLONE_S3_PROVIDER:-AWS}"
fi

upload() {
    # sh ignores a failure within a pipe, and rclone succeeds with an empty list.
    names=$(ls /backups)
    names=$(echo "$names" | select_backups)
    echo "${names:?/backups has no backup to copy}" | rclone copy --checksum --files-from - /backups "$remote"
    names=$(rclone lsf "$remote")
    names=$(echo "$names" | select_expired)
    for name in $names; do
        rclone deletefile "$remote/$name"
    done
    echo "$S3_PATH has:"
    rclone lsf "$remote"
}

download() {
    # The value may stay after its restore, and must not make later upgrades depend on S3. This image has no jq.
    if sed -n '/"restores": \[$/,/\]/p' /etc/raftd/client/state.json 2>/dev/null | grep -qF "\"$RESTORE_ID\""; then
        return
    fi
    names=$(rclone lsf "$remote")
    name=${RESTORE_FILE:-$(echo "$names" | select_newest)}
    if [ -z "$name" ] || ! echo "$names" | grep -qxF -- "$name"; then
        echo "Not restored: there is no backup${name:+ $name} in $S3_PATH. The files are: $names" >&2
        exit 1
    fi
    rclone copyto "$remote/$name" "/backups/$name"
}

"$1"
