#!/usr/bin/env bash
# host-libraries.sh TARBALL: tests that users' programs and state machines can use the newer libraries of Debian 13 beside the tarball's.
# containers.sh runs it.
set -euo pipefail
here=$(dirname "$(realpath "$0")")

if [ "$1" != --inside ]; then
    image=$(docker build -q - <<'END'
FROM debian:trixie-slim
RUN apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev pkgconf python3 libssl-dev libpq-dev libisal2 libcurl4-openssl-dev \
    libcurl3t64-gnutls libmicrohttpd12t64 libleveldb1d libcjson1 libyaml-0-2
END
    )
    exec docker run --rm --init -v "$(realpath "$1"):/tarball:ro" -v "$here:/tests:ro" "$image" /tests/host-libraries.sh --inside
fi

# shellcheck source=tests/packaging/tarball/scenarios.sh
. "$here/scenarios.sh"
work=$(mktemp -d) enter=()
cd "$work"
tar -xf /tarball
folder=$(echo "$work"/raftd_*)
bin=$folder/bin
cat >calls.c <<'END'
#include <crypt.h>
#include <curl/curl.h>
#include <openssl/ssl.h>
#include <postgresql/libpq-fe.h>
#include <stdio.h>
int main(void) {
    printf("%d %s %s %d\n", PQlibVersion(), curl_version(), crypt_preferred_method(), SSL_CTX_new(TLS_method()) != NULL);
}
END
libraries=(-lpq -lcurl -lssl -lcrypt)

# expect_machine DIRECTORY: a node of $bin runs the state machine with the libraries above.
expect_machine() {
    start_node 1 --machine ./mine.so --data-dir "$1"
    wait_until "$bin/raftd runs a state machine with the system's libraries" is_ready http://127.0.0.1:8001
    stop_nodes
}
expect . "$folder/share/raftd/new-machine" mine
gcc -shared -fPIC -Imine "-I$folder/include" "-I$folder/include/raftd" -o mine.so mine/mine.c calls.c -Wl,-z,now "${libraries[@]}"
expect_machine first
check "a state machine uses the system's libpq, libcurl, libssl and libcrypt"

# expect_program OPTION...: a program links with these options before the libraries above, and runs.
expect_program() {
    gcc -o program calls.c -Wl,--no-as-needed "$@" "${libraries[@]}" >last.log 2>&1 || fail "a program links with $*"
    expect 'libcurl/.* 1$' ./program
}
for name in libraftclient libraftd; do
    read -ra options < <(PKG_CONFIG_PATH=$folder/lib/pkgconfig pkg-config --libs $name)
    expect_program "${options[@]}"
    expect OpenSSL python3 -c "import ctypes; ctypes.CDLL('$folder/lib/$name.so.1'); import ssl; print(ssl.OPENSSL_VERSION)"
done
expect ^Installed "$folder/install.sh"
expect_program -lraftclient -lraftd
check "so does a program with libraftclient or libraftd"

mkdir copied
cp "$bin"/* copied
rm -r "$folder/lib/raftd/bundled"
for bin in "$work/copied" "$folder/bin"; do
    expect_machine "data-${bin##*/}"
    try_etcd_users
    rm -r etcd
done
check "a copied program, and one without the bundled libraries, run with the system's"
