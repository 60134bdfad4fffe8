#!/usr/bin/env bash
# systemd.sh TARBALL PACKAGE: tests install.sh in a container with a minimal Debian 13 and its systemd, and then the Debian package's part
# of docs/by-hand.md. containers.sh runs it.
# shellcheck disable=SC2016 # The container's shell expands the commands.
set -euo pipefail
tarball=$(realpath "$1") package=$(realpath "$2")
cd "$(dirname "$0")/../../.."
DEBIAN=trixie
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh

container=
finish() {
    [ -z "$container" ] || docker rm -f "$container" >/dev/null 2>&1 || true
}
diagnose() {
    cat "$log"
    docker exec "$container" journalctl --no-pager -n 30
}
# run COMMANDS: runs them in root's shell in the container, with their output in the log.
run() {
    docker exec --workdir /root "$container" bash -ec "$1" >"$log" 2>&1
}
# expect PATTERN COMMANDS: they succeed, and a line of their output matches the extended regular expression.
expect() {
    { run "$2" && grep -qE -- "$1" "$log"; } || fail "$2: prints $1"
}
expect_error() {
    { ! run "$2" && grep -qE -- "$1" "$log"; } || fail "$2: fails with $1"
}
# Prints the lines of docs/running.md that match the pattern.
from_guide() {
    grep -E -- "$1" docs/running.md
}

image=$(docker build -q - <<END
FROM $base
RUN apt-get update && apt-get install -y --no-install-recommends systemd && rm -f /usr/sbin/policy-rc.d
END
) || fail "no image with systemd can be made"
# This systemd needs cgroup v2, which the host may have mounted elsewhere.
container=$(docker run -d --cap-add SYS_ADMIN --cap-add SYS_PTRACE --security-opt seccomp=unconfined --tmpfs /run --tmpfs /tmp --cgroupns private \
    -e container=docker "$image" sh -c 'umount -R /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup && exec /usr/lib/systemd/systemd')
until_true 60 "systemd runs" run 'systemctl is-active multi-user.target'
docker cp "$tarball" "$container:/root"
docker cp "$package" "$container:/root"
run '! ldconfig -p | grep -E "libmicrohttpd|libleveldb|libcurl|libgnutls|libcjson"' || fail "the system lacks raftd's libraries"
list_files='find /usr/local /etc/systemd/system /usr/lib/python3/dist-packages ! -type d -o -name "*raft*" 2>/dev/null | sort'
run "$list_files >files.before"

# -- Install --
expect '^Installed raftd' "umask 077; $(from_guide 'tar -xf raftd_')"
run '! systemctl is-active raftd && ! systemctl is-enabled raftd' || fail "the script starts nothing"
expect '^raftd 700$' 'stat -c "%U %a" /var/lib/raftd'
run '! ldconfig -p | grep /usr/local | grep -v libraft' || fail "the system's programs get none of the bundled libraries"
expect '^The manual is in /usr/local/share/doc/raftd,' 'test -s /usr/local/share/doc/raftd/docs/running.md && raftd --help'
expect_error 'as root' 'setpriv --reuid raftd /usr/local/share/raftd/install.sh --uninstall'
check "the script installs a node, and starts nothing"

awk '/^```python/ { inside = 1; next } inside && /^```/ { exit } inside' docs/own-state-machine.md | docker exec -i "$container" sh -c 'cat >/root/bank.py'
run "$(grep -A1 -x 'apt-get install -y python3' docs/service-production.md)
    echo $(grep -o "'RAFTD_MACHINE=.*'" docs/service-production.md) >>/etc/default/raftd; systemctl enable --now raftd" ||
    fail "the tutorial's service starts"
deposit="raftctl --timeout 60s propose '{\"op\":\"deposit\",\"to\":\"ann\",\"amount\":5}'"
expect '^5$' "$deposit"
run 'for process in $(</sys/fs/cgroup/system.slice/raftd.service/cgroup.procs); do
    echo "$(</proc/$process/comm) $(grep -c /usr/local/lib/raftd /proc/$process/maps)"; done'
[[ $(sort -u "$log" | xargs) == "python3 0 raftd "[1-9]* ]] || fail "only raftd gets the bundled libraries"
run 'test ! -e /bin/kill && systemctl reload raftd' || fail "the unit reloads without /bin/kill"
check "a service in Python runs under the unit"

# -- Upgrade --
run 'systemctl show raftd -P MainPID >pid.before; cp /etc/default/raftd options.before
    touch /usr/local/lib/raftd/bundled/libold.so.1; echo /usr/local/lib/raftd/bundled/libold.so.1 >>/usr/local/share/raftd/installed-files'
expect_error 'does not run here' 'cp -r raftd_*/ broken; : >broken/lib/raftd/bundled/libcjson.so.1; broken/install.sh'
expect '^/usr/local/bin/raftd$' 'readlink /proc/$(cat pid.before)/exe'
expect 'until a restart' "$(from_guide 'tar -xf raftd_')"
expect '^/usr/local/bin/raftd \(deleted\)$' 'readlink /proc/$(cat pid.before)/exe'
run 'cmp /etc/default/raftd options.before && test ! -e /usr/local/lib/raftd/bundled/libold.so.1' || fail "an upgrade keeps the options, and no old file"
expect '^10$' "$deposit"
expect '^15$' "systemctl restart raftd; $deposit"
check "it upgrades under a running node, and keeps the options and the data"

# -- Uninstall --
expect_error 'installed from the tarball' 'dpkg --unpack raftd_*.deb'
run 'python3 -c "import raftd.machine"' || fail "root's Python finds the library"
expect '^Uninstalled' '/usr/local/share/raftd/install.sh --uninstall'
run "! systemctl is-active raftd && $list_files | diff files.before -" || fail "it stops the node, and leaves no file"
check "it uninstalls"

# -- As on RHEL, where Python has other directories, and files have labels --
# install_recorder NAME: installs a program that writes its arguments to /NAME.arguments.
install_recorder() {
    run "printf '#!/bin/sh\necho \"\$@\" >/$1.arguments\n' | install /dev/stdin /usr/local/sbin/$1"
}
install_recorder restorecon
expect '^20$' "mv /etc/debian_version .; raftd_*/install.sh; mv debian_version /etc; systemctl start raftd; $deposit"
expect '/usr/local/bin/raftd .*/usr/local/lib/python3[^ ]*/raftd.pth' 'cat /restorecon.arguments'
check "on another distribution, a new installation finds the data and Python, and restores the labels"

install_recorder rclone
run "$(sed -n '/^cat >.*raftd-backups.service/,/^systemctl/p' docs/running.md); systemctl is-active raftd-backups.timer" || fail "the guide's timer"
expect '^copy --include \*.snapshot /var/lib/raftd-backups remote:' 'cat /rclone.arguments'
check "the guide's timer copies the backups"

run 'systemctl stop raftd; rm -r /var/lib/raftd/*; echo RAFTD_MACHINE=sqlite >/etc/default/raftd; systemctl start raftd'
run 'grep " /usr/lib/.*libsqlite3" /proc/$(systemctl show raftd -P MainPID)/maps' || fail "SQLite is the system's"
expect 42 'raftctl --timeout 60s sql "SELECT 6 * 7"'
check "SQLite is the system's, which is newer"
run 'raftd_*/install.sh --uninstall; rm -r /var/lib/raftd /etc/default/raftd'

# -- The Debian package --
run "SYSTEMD_OFFLINE=1 $(from_guide 'apt-get install -y \./raftd_')" || fail "the package installs"
run '! systemctl is-active raftd && test -z "$(ls /var/lib/raftd)"' || fail "with SYSTEMD_OFFLINE, the package starts nothing"
run 'printf "%s\n" RAFTD_ID=1 RAFTD_JOIN=http://127.0.0.1:8002 >/etc/default/raftd'
run "$(sed -n '/^cat >\/run\/raftd.once/,/^systemctl/{s|=1=.*|=1=http://localhost:8001|;p;/^systemctl/q}' docs/by-hand.md)" || fail "the first start"
expect OK 'raftctl --timeout 60s put color blue'
expect '^enabled$' 'systemctl is-enabled raftd'
run 'systemctl stop raftd; rm -r /var/lib/raftd/*; systemctl start raftd'
until_true 60 "the guide's first start creates a cluster, and a later one without data waits" run 'journalctl -u raftd | grep "which joins"'
expect_error 'has the Debian package raftd \(installed\)' 'raftd_*/install.sh'
expect_error 'has the Debian package raftd \(config-files\)' 'apt-get remove -y raftd; raftd_*/install.sh'
check "the script and the package do not mix"

# -- From the package to the tarball, and back --
run 'apt-get purge -y raftd; apt-get install -y ./raftd_*.deb; echo RAFTD_ID=1 >/etc/default/raftd
    install -d -o raftd -g raftd /srv/backups'
expect OK 'raftctl --timeout 60s put color red'
run "$(sed -n '/&& systemctl stop raftd/,/systemctl enable/p' server/package/README.md)" || fail "the move to the tarball"
expect '^raftd:raftd$' 'stat -c %U:%G /srv/backups'
expect '^red$' 'grep -x RAFTD_ID=1 /etc/default/raftd && /usr/local/bin/raftctl --timeout 60s get color'
run "$(grep -A1 '^/usr/local/share/raftd/install.sh --uninstall' server/package/README.md)" || fail "the move to the package"
expect '^red$' 'grep -x RAFTD_ID=1 /etc/default/raftd && /usr/bin/raftctl --timeout 60s get color'
check "a node moves from the package to the tarball and back, with its data"
