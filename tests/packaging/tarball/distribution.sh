#!/usr/bin/env bash
# distribution.sh TARBALL IMAGE: installs the tarball in a container of that image, such as ubuntu:22.04 or almalinux:9, runs it, and
# uninstalls it. The container has no systemd; systemd.sh tests the unit.
set -euo pipefail
here=$(dirname "$(realpath "$0")")

if [ "$1" != --inside ]; then
    files=$(mktemp -d)
    trap 'rm -rf "$files"' EXIT
    mkdir "$files/tarball"
    tar -xf "$1" -C "$files/tarball" --strip-components=1
    "$here/../../../server/certs.sh" "$files/certs" >/dev/null 2>&1
    docker run --rm --init --add-host=node{1,2,3}:127.0.0.1 -v "$files:/files:ro" -v "$here:/tests:ro" "$2" /tests/distribution.sh --inside
    exit
fi

# shellcheck source=tests/packaging/tarball/scenarios.sh
. "$here/scenarios.sh"
work=$(mktemp -d) bin=/usr/local/bin enter=()
cp -r /files/certs "$work"

# Installs what every server has, but not every image, and adds the test's authority to the system's.
if command -v apt-get >/dev/null; then
    apt-get -q update && apt-get -q -y install --no-install-recommends ca-certificates
    cp "$work/certs/ca.pem" /usr/local/share/ca-certificates/test.crt && update-ca-certificates
else
    dnf -y install shadow-utils ca-certificates
    cp "$work/certs/ca.pem" /etc/pki/ca-trust/source/anchors && update-ca-trust
fi >"$work/packages.log" 2>&1 || fail "the system's packages are installed"

expect '^Installed raftd' /files/tarball/install.sh
check "it installs on $(. /etc/os-release && echo "$PRETTY_NAME")"
try_cluster
try_etcd_users
try_system_authorities
check "it trusts the system's authorities"
expect '^Uninstalled' /files/tarball/install.sh --uninstall
[ ! -e /usr/local/lib/raftd ] || fail "its libraries are removed"
check "it uninstalls"
