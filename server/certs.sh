#!/bin/sh
# Certificates for trying TLS and for tests: server/certs.sh FOLDER [NODES [NAME...]]
# An authority, made when FOLDER has none (ca.pem, ca.key), and for each of NODES nodes (3) a certificate that it vouches for, good for
# localhost, 127.0.0.1, ::1, nodeN, and each NAME (node1.pem, node1.key, ...; the same in node1/, with the authority's). Private: for real use, keep ca.key on another machine.
set -eu

folder=${1:?usage: server/certs.sh FOLDER [NODES [NAME...]]}
nodes=${2:-3}
if [ $# -gt 2 ]; then shift 2; else shift $#; fi
names=
for name in "$@"; do
    names="$names,DNS:$name"
done

mkdir -p "$folder"
cd "$folder"
export SSL_CERT_FILE=/dev/null # Signing needs none of the system's authorities, and loading them takes most of openssl's time.
umask 077 # Keys are their owner's alone; certificates are everybody's.

# LibreSSL, the openssl of macOS, by default names no curve, adds no extension, and signs with SHA-1.
key() {
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve -out "$1"
}

sign() { # OPTION...: signs the request on standard input, with the file `extensions`.
    openssl x509 -req -sha256 -extfile extensions "$@" 2>openssl.log || {
        cat openssl.log >&2
        exit 1
    }
}

if [ ! -e ca.pem ]; then
    key ca.key
    printf '%s\n' 'basicConstraints=critical,CA:TRUE' 'keyUsage=critical,keyCertSign,cRLSign' 'subjectKeyIdentifier=hash' >extensions
    openssl req -new -key ca.key -subj '/CN=raftd test authority' | sign -signkey ca.key -days 3650 -out ca.pem
fi
id=1
while [ "$id" -le "$nodes" ]; do
    key "node$id.key"
    printf '%s\n' "subjectAltName=URI:raftd://node/$id,DNS:localhost,DNS:node$id,IP:127.0.0.1,IP:::1$names" \
        'extendedKeyUsage=serverAuth,clientAuth' 'keyUsage=critical,digitalSignature' 'authorityKeyIdentifier=keyid' >extensions
    openssl req -new -key "node$id.key" -subj "/CN=raftd node $id" | sign -CA ca.pem -CAkey ca.key -CAcreateserial -days 825 -out "node$id.pem"
    # What this node needs and no more, for a container to mount.
    mkdir -p "node$id"
    cp "node$id.pem" "node$id/node.pem"
    cp "node$id.key" "node$id/node.key"
    cp ca.pem "node$id/ca.pem"
    id=$((id + 1))
done
rm -f extensions openssl.log
find . -name '*.pem' -exec chmod a+r {} +
find . -mindepth 1 -type d -exec chmod a+rx {} +
echo "certificates of an authority and $nodes nodes are in $folder"
