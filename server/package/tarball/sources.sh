#!/usr/bin/env bash
# sources.sh FOLDER: writes raftd-library-sources_VERSION.tar to the folder, with Debian's source packages of the libraries under the LGPL in
# the folder's tarballs. Run it on Debian 12 soon after `make dist`: Debian's archive drops a version once it has a newer one.
set -euo pipefail
folder=$(realpath "${1:?usage: sources.sh FOLDER}")
version=$(<"$(dirname "$0")/../../../VERSION")
name=raftd-library-sources_$version
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# Prints SOURCE=VERSION for each library whose licence names the LGPL, if only for some of its files.
list_sources() {
    local list package source
    for list in raftd_*/share/doc/raftd/licences/README; do
        sed '1,/^LIBRARY /d' "$list" | while read -r _ package _ source; do
            if grep -qE 'LGPL|(Lesser|Library) General' "${list%/*}/$package.txt"; then
                echo "$source"
            fi
        done
    done
}

for tarball in "$folder/raftd_$version"_*.tar.gz; do
    tar -xf "$tarball" --wildcards '*/share/doc/raftd/licences'
done
mapfile -t sources < <(list_sources | sort -u)

# apt gets lists of its own, so that the system's stay as they are.
mkdir -p lists/partial parts "$name"
sed 's/^Types:.*/Types: deb-src/' /etc/apt/sources.list.d/debian.sources >parts/debian.sources
apt=(apt-get -q -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$work/parts" -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work"
    -o "APT::Sandbox::User=$(id -un)")
"${apt[@]}" -o APT::Update::Error-Mode=any update
(cd "$name" && "${apt[@]}" source --download-only --only-source "${sources[@]}")
tar -cf "$folder/$name.tar" --sort=name --owner=0 --group=0 "$name"
