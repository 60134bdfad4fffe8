#!/usr/bin/env bash
# A change to the manual, a compose file or Python code compiles nothing. The test builds a copy of the tree, and changes no tag.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh
copy=$(mktemp -d)
trap 'rm -rf "$log" "$copy"' EXIT
diagnose() {
    tail -n 30 "$log"
}

build_layers() { # Builds the stage that compiles, and prints its layers.
    docker build -q --target build ${DEBIAN:+--build-arg "DEBIAN=$DEBIAN"} . 2>"$log" | xargs docker image inspect -f '{{.RootFS.Layers}}'
}

cp -a Dockerfile .dockerignore Makefile VERSION README.md .ci admin-ui api docs server storage "$copy"
cd "$copy"
before=$(build_layers) || fail "the image builds"
find . -name '*.md' -print0 | xargs -0 sed -i '1i changed'
echo '# changed' | tee -a server/package/{.env,*.yml,man/*.in} api/python/raftd/__init__.py api/javascript/raftd.js \
    server/machine/examples/{jobs/jobs.py,auction/auction.mjs} >/dev/null
[ "$(build_layers)" = "$before" ] || fail "a changed page of the manual compiles nothing"
check "a changed page of the manual compiles nothing"
echo "the image: $checks checks passed"
