#!/usr/bin/env bash
# Interrupts image/replica.sh at each step while it moves the data of 0.4.0, and runs it again. It needs no engine.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
sed "s|^shared=.*|shared=$work/shared|" "$(dirname "$0")/../../../server/package/image/replica.sh" >"$work/replica"
cd "$work"

cat >raftd <<'END'
#!/bin/sh
cd "$RAFTD_DATA_DIR" && : >lock && cat identity log/entries
END
chmod +x raftd
cat >interrupted <<'END'
count_step() { [ $((STEPS -= 1)) != 0 ] || exit 9; }
for program in cp find ln mkdir mv rm; do
    eval "$program() { count_step; command $program \"\$@\"; }"
done
sync() { count_step; }
getent() { :; }
. ./replica
END

start() { # STEP: the one before which it exits; 0: none.
    STEPS=$1 PATH=$work:$PATH RAFTD_DATA_DIR=$work/own sh interrupted
}

fail() {
    echo "not ok: interrupted at step $step, $1" >&2
    exit 1
}

for ((step = 1, status = 9; status == 9; step++)); do
    rm -rf own shared
    mkdir -p own/log shared
    printf one | tee own/{identity,lock} >own/log/entries
    start $step >/dev/null && status=0 || status=$?
    [ "$(start 0)" = oneone ] || fail "the node has its data"
    [ "$(find "$work/shared" -mindepth 1 -maxdepth 1)" = "$(readlink own/node)" ] || fail "there is one copy"
    [ "$(echo own/*)" = own/node ] || fail "the original is deleted"
done
[ "$status" = 0 ] || fail "the move ends"
echo "moving a replica's data: $((step - 2)) interruptions passed"
