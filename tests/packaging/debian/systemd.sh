#!/usr/bin/env bash
# The Debian package in a container with a systemd of its own: it installs, starts, is watched, is started again and is purged.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh

work=$(mktemp -d)
container=
finish() {
    [ -z "$container" ] || docker rm -f "$container" >/dev/null 2>&1 || true
    rm -rf "$work"
}
diagnose() {
    within journalctl --no-pager -n 30
}
make deb DEB_BUILD=build >"$log" 2>&1 || { cat "$log"; fail "the package is made"; }
cp "$(tail -n 1 "$log")" "$work/raftd.deb"

mkdir "$work/image"
cat >"$work/image/Dockerfile" <<'END'
FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends systemd systemd-sysv curl procps
# Images of Debian let packages start no service.
RUN rm -f /usr/sbin/policy-rc.d
CMD ["/sbin/init"]
END
image=$(docker build -q "$work/image") || fail "no image with systemd can be made"
container=$(docker run -d --cap-add SYS_ADMIN --security-opt seccomp=unconfined --tmpfs /run --tmpfs /tmp --cgroupns host \
    -v /sys/fs/cgroup:/sys/fs/cgroup:rw -v "$work/raftd.deb:/raftd.deb:ro" "$image")
within() {
    docker exec "$container" "$@"
}
runs() {
    [ "$(within systemctl is-system-running)" = running ]
}
for _ in $(seq 50); do
    runs 2>/dev/null && break
    sleep 0.2
done
runs 2>/dev/null || skip "systemd does not run in a container here"

shown() {
    within systemctl show raftd --property "$1" --value
}
wrote() {
    within curl -sf -m 5 -d '{"op":"put","key":"a","value":1}' http://127.0.0.1:8001/v1/propose
}
reads() {
    [ "$(within curl -sf -m 5 -d '{"op":"get","key":"a"}' http://127.0.0.1:8001/v1/query | grep -c '"value":1}')" = 1 ]
}
leads() {
    [[ "$(shown StatusText)" == "node 1 leads in term "* ]]
}
other_than() {
    local now
    now=$(shown MainPID)
    [ "$now" != 0 ] && [ "$now" != "$1" ]
}
within apt-get install -y /raftd.deb >"$work/log" 2>&1 || { cat "$work/log"; fail "it cannot be installed"; }
[ "$(shown ActiveState)" = active ] || fail "it is not started by its installation"
check "installed, it is started"
until_true 10 "systemctl status says what it does" leads
until_true 10 "it takes a write" wrote
[ "$(within stat -c '%U %a' /var/lib/raftd)" = "raftd 700" ] || fail "its data is not its own"
check "its data is its own user's alone"
process=$(shown MainPID)
within kill -9 "$process"
until_true 20 "killed, it is started again" other_than "$process"
until_true 10 "and has what it had" reads
within mkdir -p /run/systemd/system/raftd.service.d
within sh -c 'printf "[Service]\nWatchdogSec=2s\n" >/run/systemd/system/raftd.service.d/watchdog.conf; systemctl daemon-reload; systemctl restart raftd'
process=$(shown MainPID)
[ "$(shown Result)" = success ] || fail "it did not end cleanly"
within kill -STOP "$process"
until_true 60 "frozen, the watchdog has it started again" other_than "$process"
until_true 10 "and has what it had" reads
within apt-get purge -y raftd >"$work/log" 2>&1 || { cat "$work/log"; fail "it cannot be purged"; }
left=$(within sh -c 'find / -xdev -name "*raftd*" ! -path "/proc/*" ! -path /raftd.deb; getent passwd raftd || true; pgrep -x raftd || true')
left=$(grep -v '^/run/systemd' <<<"$left" || true)
[ -z "$left" ] || fail "purged, it leaves $left"
check "purged, it leaves nothing"
