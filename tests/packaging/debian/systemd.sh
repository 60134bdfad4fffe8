#!/usr/bin/env bash
# Tests the Debian package in a container with its own systemd: installation, restart after a kill, the watchdog, and purging.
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
    in_container journalctl --no-pager -n 30
}
make deb >"$log" 2>&1 || { cat "$log"; fail "the package is made"; }
cp "$(tail -n 1 "$log")" "$work/raftd.deb"

mkdir "$work/image"
cat >"$work/image/Dockerfile" <<'END'
FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends systemd systemd-sysv curl procps
# Debian's images prevent packages from starting services.
RUN rm -f /usr/sbin/policy-rc.d
CMD ["/sbin/init"]
END
image=$(docker build -q "$work/image") || fail "no image with systemd can be made"
container=$(docker run -d --cap-add SYS_ADMIN --security-opt seccomp=unconfined --tmpfs /run --tmpfs /tmp --cgroupns host \
    -v /sys/fs/cgroup:/sys/fs/cgroup:rw -v "$work/raftd.deb:/raftd.deb:ro" "$image")
in_container() {
    docker exec "$container" "$@"
}
systemd_is_running() {
    [ "$(in_container systemctl is-system-running)" = running ]
}
for _ in $(seq 50); do
    systemd_is_running 2>/dev/null && break
    sleep 0.2
done
systemd_is_running 2>/dev/null || skip "systemd does not run in a container here"

list_traces() {
    in_container sh -c 'find / -xdev -name "*raftd*" ! -path "/proc/*" ! -path "/run/systemd/*"; getent passwd raftd || true; pgrep -x raftd || true'
}
unrelated=$(list_traces) # The package file, and the mount point of this tree that .ci/debian leaves in the image.

unit_property() {
    in_container systemctl show raftd --property "$1" --value
}
put_key() {
    in_container curl -sf -m 5 -d '{"op":"put","key":"a","value":1}' http://127.0.0.1:8001/v1/propose
}
has_key() {
    [ "$(in_container curl -sf -m 5 -d '{"op":"get","key":"a"}' http://127.0.0.1:8001/v1/query | grep -c '"value":1}')" = 1 ]
}
is_leader() {
    [[ "$(unit_property StatusText)" == "node 1 leads in term "* ]]
}
main_pid_differs_from() {
    local now
    now=$(unit_property MainPID)
    [ "$now" != 0 ] && [ "$now" != "$1" ]
}
in_container apt-get install -y /raftd.deb >"$work/log" 2>&1 || { cat "$work/log"; fail "it cannot be installed"; }
[ "$(unit_property ActiveState)" = active ] || fail "it is not started by its installation"
check "installed, it is started"
until_true 10 "systemctl status shows the role" is_leader
until_true 10 "it accepts a write" put_key
[ "$(in_container stat -c '%U %a' /var/lib/raftd)" = "raftd 700" ] || fail "its data directory has another owner or mode"
check "only its user can access its data"
process=$(unit_property MainPID)
in_container kill -9 "$process"
until_true 20 "killed, it is started again" main_pid_differs_from "$process"
until_true 10 "it still has the key" has_key
in_container mkdir -p /run/systemd/system/raftd.service.d
in_container sh -c 'printf "[Service]\nWatchdogSec=2s\n" >/run/systemd/system/raftd.service.d/watchdog.conf; systemctl daemon-reload; systemctl restart raftd'
process=$(unit_property MainPID)
[ "$(unit_property Result)" = success ] || fail "it did not end cleanly"
in_container kill -STOP "$process"
until_true 60 "frozen, it is restarted by the watchdog" main_pid_differs_from "$process"
until_true 10 "it still has the key" has_key
in_container apt-get install -y --no-install-recommends etcd-server >"$work/log" 2>&1 || { cat "$work/log"; fail "etcd-server cannot be installed"; }
[ "$(unit_property ActiveState)" = active ] || fail "it does not run beside etcd-server"
check "etcd-server installs beside it"
in_container sh -ec "$(sed -n '/^sudo mkdir -p .*etcd.service.d/,/daemon-reload/{s/sudo //;p}' docs/etcd.md)" >/dev/null
in_container sh -ec 'systemctl stop etcd; rm -r /var/lib/etcd/default; systemctl start etcd' || fail "etcd's unit does not start it"
until_true 10 "after the manual's commands, etcd's unit runs it" in_container curl -sf -m 5 http://localhost:2379/v1/status
in_container sh -ec 'systemctl stop etcd; rm -r /etc/systemd/system/etcd.service.d /var/lib/etcd/default'
awk '/^```python/ { inside = 1; next } inside && /^```/ { exit } inside' docs/own-state-machine.md | docker exec -i "$container" sh -c 'cat >bank.py'
in_container sh -ec "systemctl stop raftd; rm -r /var/lib/raftd/* /run/systemd/system/raftd.service.d; systemctl daemon-reload
    $(grep -A1 -x 'apt-get install -y python3' docs/service-production.md)
    echo $(grep -o "'RAFTD_MACHINE=.*'" docs/service-production.md) >>/etc/default/raftd
    systemctl start raftd" >"$work/log" 2>&1 || { cat "$work/log"; fail "the tutorial's service does not start"; }
until_true 10 "it runs the tutorial's service" in_container raftctl propose '{"op":"deposit","to":"ann","amount":5}'
in_container python3 -m unittest discover -q /usr/share/raftd/examples/jobs || fail "the example does not find the Python library"
in_container apt-get purge -y raftd >"$work/log" 2>&1 || { cat "$work/log"; fail "it cannot be purged"; }
left=$(list_traces | grep -vxF "$unrelated" || true)
[ -z "$left" ] || fail "purged, it leaves $left"
check "purged, it leaves nothing"
