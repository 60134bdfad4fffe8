#!/usr/bin/env bash
# containers.sh TARBALL: runs the tests of a release that need a container engine with Debian 13's image. The Debian package lies beside
# the tarball. Without an engine: DEBIAN=trixie .ci/engine tests/packaging/tarball/containers.sh TARBALL
set -euo pipefail
tarball=$(realpath "$1")
cd "$(dirname "$0")/../../.."
export DEBIAN=trixie
status=0
if tar -tf "$tarball" | grep /install.sh >/dev/null; then
    tests/run-test tarball/systemd tests/packaging/tarball/systemd.sh "$tarball" "${tarball%.tar.gz}.deb" || status=1
    tests/run-test tarball/host-libraries tests/packaging/tarball/host-libraries.sh "$tarball" || status=1
    tests/run-test tarball/distribution tests/packaging/tarball/distribution.sh "$tarball" debian:trixie-slim || status=1
else
    echo "skipped: tarball: the portable tarball is built only on Debian 12"
fi
tests/run-test containers/publish tests/packaging/docker/publish.sh || status=1
exit $status
