#!/bin/sh
# Builds the container image: server/package/image.sh VERSION [PLATFORM...]. Without a platform it builds the engine's own. That image is called
# raftd, raftd:0.6 and raftd:0.6.0. The image of each platform that you name is called raftd:VERSION-ARCHITECTURE. For another architecture the
# engine needs its emulator (Debian: qemu-user-static). DEBIAN=trixie takes the SQLite of Debian 13.
set -eu
version=$1
shift
# Every user of the image can read its labels, so remove user, password and query from the URL.
source=$(git config remote.origin.url 2>/dev/null | sed -E 's|^([^/]*://).*@|\1|; s|\?.*||')
export BUILDX_NO_DEFAULT_ATTESTATIONS=1 # With them, an image is an index, which `docker manifest create` in publish.sh rejects.
build_image() {
    docker build ${DEBIAN:+--build-arg "DEBIAN=$DEBIAN"} --build-arg "VERSION=$version" --build-arg "REVISION=$(git rev-parse HEAD 2>/dev/null || true)" \
        --build-arg "SOURCE=$source" "$@" .
}
build_native() {
    build_image "$@" -t raftd -t "raftd:$version" -t "raftd:${version%.*}"
}
if [ $# = 0 ]; then
    build_native "$@"
fi
export DOCKER_BUILDKIT="${DOCKER_BUILDKIT:-1}" # Docker 20.10 builds for its own platform alone without it.
for platform; do
    builder=build_image
    [ "$platform" != "linux/$(docker version -f '{{.Server.Arch}}')" ] || builder=build_native
    $builder --platform "$platform" -t "raftd:$version-${platform##*/}"
done
