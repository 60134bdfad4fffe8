#!/usr/bin/env bash
# bundle.sh ROOT PORTABLE: turns ROOT, the Debian package's /usr, into the portable tarball. PORTABLE has the files that
# server/make/tarball.mk has linked for it. MULTIARCH and CROSS_COMPILE have the same meaning as for make.
set -euo pipefail
export LC_ALL=C
umask 022
root=$1
portable=$2
here=$(dirname "$(realpath "$0")")
tools=${CROSS_COMPILE:-}
licences=$root/share/doc/raftd/licences
system_folders=/usr/lib/$MULTIARCH:/usr/lib64 # Of Debian and Ubuntu, and of RHEL.

# Prints the real path of one of the system's libraries.
find_library() {
    realpath -e "/usr/lib/$MULTIARCH/$1"
}

# record_origin NAME LIBRARY: adds a row for NAME to the list, and copies the licence of the package that has the system's LIBRARY.
record_origin() {
    local path package common
    path=$(find_library "$2")
    package=$(dpkg-query --search "*${path#/usr}" | sed 's/: .*//') # dpkg knows some files in /usr/lib as /lib.
    # shellcheck disable=SC2016 # dpkg-query expands these.
    dpkg-query --show --showformat "$1"' ${Package} ${Version} ${source:Package}=${source:Version}\n' "$package" >>"$licences/rows"
    package=${package%:*}
    install -m 644 "/usr/share/doc/$package/copyright" "$licences/$package.txt"
    for common in /usr/share/common-licenses/*; do
        if grep -qF "$common" "$licences/$package.txt"; then
            install -D -m 644 -t "$licences/common-licenses" "$common"
        fi
    done
}

# Copies the libraries that a file needs, and theirs, unless every host has them.
bundle_dependencies() {
    local name folder
    for name in $("${tools}objdump" -p "$1" | awk '$1 == "NEEDED" { print $2 }'); do
        case $name in
        ld-linux* | libc.so.6 | libm.so.6 | libresolv.so.2 | libgcc_s.so.1 | libstdc++.so.6) continue ;;
        libsqlite3.so.0) folder=$root/lib/raftd/sqlite ;; # See server/machine/plugin/bundled_sqlite.h.
        libssh2.so.1 | libcrypto.so.3) folder=$root/lib/raftd/bundled/fallback ;;
        *) folder=$root/lib/raftd/bundled ;;
        esac
        if [ ! -e "$folder/$name" ]; then
            install -D -m 644 "$(find_library "$name")" "$folder/$name"
            record_origin "$name" "$name"
            bundle_dependencies "$folder/$name"
        fi
    done
}

write_list() {
    cat <<'END'
The libraries in this tarball, from the packages of Debian 12. The shared ones are in lib/raftd/bundled and
lib/raftd/sqlite, and you may replace them. The static ones are part of bin/raftd and lib/raftd/portable/libraftd.so.1.

PACKAGE.txt has a library's licence, and common-licenses has the texts that it cites from /usr/share/common-licenses.
Each release offers the source of those under the LGPL beside this tarball, in raftd-library-sources_VERSION.tar.
`apt-get source SOURCE` fetches any library's source, and https://snapshot.debian.org keeps every version.
The file libcrypt.so.1 is libcrypt.a, linked as a shared library by server/make/tarball.mk in raftd's source.
The file libcurl-gnutls.so.4 has a search path added by server/package/tarball/bundle.sh. The others are unchanged.

END
    { echo LIBRARY PACKAGE VERSION SOURCE && sort "$licences/rows"; } | awk '{ printf "%-24s %-20s %-32s %s\n", $1, $2, $3, $4 }'
    rm "$licences/rows"
}

cp -r "$portable/." "$root"
mapfile -t linked < <(find "$portable" -type f -printf "$root/%P\n")
"${tools}strip" --remove-section=.comment --remove-section=.note "${linked[@]}"

mkdir "$licences"
record_origin libcrypt.so.1 libcrypt.a
record_origin libleveldb.a libleveldb.a
record_origin libstdc++.a "../gcc/$MULTIARCH/12/libstdc++.a"
for file in "${linked[@]}" "$root"/lib/raftd/machines/*.so; do
    bundle_dependencies "$file"
done
# Only libcurl needs libssh2 and its libcrypto, for protocols that raftd does not use. A state machine shares them, and the system's libssl
# or libcurl would not load beside older ones, so the system's come first. On a program, this path would override LD_LIBRARY_PATH for all libraries.
patchelf --force-rpath --set-rpath "\$ORIGIN:$system_folders:\$ORIGIN/fallback" "$root/lib/raftd/bundled/libcurl-gnutls.so.4"
write_list >"$licences/README"
"$here/check-versions.sh" "$root"

# Programs find the libraries for C wherever the tarball is unpacked. ld does not follow DT_RPATH to indirect dependencies.
# shellcheck disable=SC2016 # pkg-config expands these.
sed -i 's|^prefix=.*|prefix=${pcfiledir}/../..|; s|^Libs: .*|& -Wl,-rpath,${libdir}|' "$root"/lib/pkgconfig/*.pc
for library in "$root"/lib/raftd/portable/*.so.*; do
    name=$(basename "${library%.so.*}")
    ln -s "${library##*/}" "${library%.*}"
    sed "s|^prefix=.*|&/..|; s|^libdir=.*|&/raftd/portable|
        s|^Libs: .*|&,-rpath-link,\${libdir}/../bundled:$system_folders:\${libdir}/../bundled/fallback|" \
        "$root/lib/pkgconfig/$name.pc" >"$root/lib/raftd/portable/$name.pc"
done
install -m 644 "$here/../raftd.default" "$root/share/raftd/raftd.default"
install -m 755 "$here/install.sh" "$root/install.sh"
chmod -R u=rwX,go=rX "$root"
files=$(find "$root" -mindepth 2 ! -type d -printf '%P\n' | sort)
echo "$files" >"$root/share/raftd/files"
