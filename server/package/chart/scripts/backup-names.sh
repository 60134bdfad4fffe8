#!/bin/sh
# Selects backups by their names, which are those of --backup-dir: raftd-CLUSTER-INDEX-TIME.snapshot. Each function filters its input.

select_backups() {
    grep -E '^raftd-[0-9a-f]{8}-[0-9]{16}-[0-9]{8}T[0-9]{6}Z\.snapshot$' || [ $? = 1 ] # 1: no line matches.
}

select_newest() {
    select_backups | sort -t - -k 4 | tail -n 1
}

# All but the newest BACKUP_KEEP of each cluster, so that the backups of a new cluster never displace those of a lost one.
select_expired() {
    select_backups | sort -r | awk -F - -v keep="$BACKUP_KEEP" '++count[$2] > keep'
}
