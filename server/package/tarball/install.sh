#!/usr/bin/env bash
# Installs or upgrades a node from raftd's tarball, or uninstalls it. Run it as root.
#
#   install.sh              copies the files to /usr/local, and creates the user raftd and /etc/default/raftd if they are missing
#   install.sh --uninstall  stops the node and removes the files; keeps the user, the options and the data
#
# It starts and restarts nothing. The next steps are in share/doc/raftd/docs/running.md.
set -euo pipefail
umask 022
PATH=$PATH:/usr/sbin:/sbin
prefix=/usr/local
record=$prefix/share/raftd/installed-files # The paths that this script has installed, one a line.
unit=lib/systemd/system/raftd.service
tarball=$(dirname "$(realpath "$0")")

fail() {
    echo "install.sh: $1" >&2
    exit 1
}

has_systemd() {
    [ -d /run/systemd/system ]
}

# A package that is only removed counts, too: it masks the unit, and its purge would delete this node's data.
reject_debian_package() {
    local status
    # shellcheck disable=SC2016 # dpkg-query expands it.
    status=$(dpkg-query --show --showformat '${db:Status-Status}' raftd 2>/dev/null) || return 0
    [ "$status" = not-installed ] ||
        fail "this machine has the Debian package raftd ($status). Keep using it, or purge it first, which deletes /var/lib/raftd"
}

# Prints the directories in which the system's Pythons look for packages.
list_python_sites() {
    local python
    if [ -e /etc/debian_version ]; then
        echo /usr/lib/python3/dist-packages # Every version reads it, also one that is installed later.
        return
    fi
    for python in /usr/bin/python3.[1-9][0-9]; do # The library needs 3.10.
        [ ! -x "$python" ] || "$python" -I -c 'import site; print(site.getsitepackages()[0])'
    done
}

# Copies the new files to $stage, which is on the file system of their final place, so that a full disk leaves the old installation whole.
stage_files() {
    local files
    mapfile -t files <"$tarball/share/raftd/files"
    (cd "$tarball" && cp --no-dereference --parents --target-directory "$stage" "${files[@]}")
    cp "$tarball/install.sh" "$stage/share/raftd"
    sed -i "s|/usr/|$prefix/|" "$stage/$unit" "$stage/share/raftd/raftd.default"
    chmod -R u=rwX,go=rX "$stage"
    sync --file-system "$stage"
}

create_user() {
    getent group raftd >/dev/null || groupadd --system raftd
    getent passwd raftd >/dev/null || useradd --system --gid raftd --home-dir /var/lib/raftd --no-create-home --shell /usr/sbin/nologin raftd
}

# Removes the files that standard input names, and raftd's directories that are then empty.
remove_files() {
    local path
    rm -rf "$prefix"/share/raftd/{python/raftd,python/raftd/*,examples/jobs}/__pycache__
    while read -r path; do
        rm -f "$path"
        while path=${path%/*} && [[ $path == */raftd || $path == */raftd/* ]] && rmdir "$path" 2>/dev/null; do :; done
    done
}

# Renames each file into its place, so that a running node keeps the old one.
replace_files() {
    local path paths old=
    paths=$(sed "s|^|$prefix/|" "$tarball/share/raftd/files" && echo "$prefix/share/raftd/install.sh")
    [ ! -e $record ] || old=$(<$record)
    while read -r path; do
        [ -d "${path%/*}" ] || mkdir -p "${path%/*}"
        mv --force --no-target-directory "$stage${path#"$prefix"}" "$path"
    done <<<"$paths"
    for path in $(list_python_sites); do
        mkdir -p "$path"
        echo $prefix/share/raftd/python >"$path/raftd.pth"
        paths+=$'\n'$path/raftd.pth
    done
    { grep -vxF "$paths" <<<"$old" || true; } | remove_files
    echo "$paths" >"$stage/record"
    mv --force "$stage/record" $record
}

# A renamed file keeps the SELinux label of the stage, with which systemd could not run it.
restore_labels() {
    local paths
    command -v restorecon >/dev/null || return 0
    mapfile -t paths <$record
    restorecon "${paths[@]}" $record /etc/default/raftd /var/lib/raftd
}

reload_system() {
    ldconfig
    ! has_systemd || systemctl daemon-reload
}

install_node() {
    local version is_upgrade=false
    [ -e "$tarball/share/raftd/files" ] || fail "to install or upgrade, run the install.sh at the top of an unpacked tarball"
    reject_debian_package
    [ ! -e $prefix/bin/raftd ] || is_upgrade=true
    stage=$(mktemp -d $prefix/.raftd-install.XXXXXX)
    trap 'rm -rf "$stage"' EXIT
    stage_files
    version=$("$stage/bin/raftd" --version) || fail "raftd does not run here. It needs this tarball's processor, glibc 2.34, libgcc_s and libstdc++"
    create_user
    [ -d /var/lib/raftd ] || install -d -o raftd -g raftd -m 700 /var/lib/raftd
    [ -e /etc/default/raftd ] || install -D -m 644 "$stage/share/raftd/raftd.default" /etc/default/raftd
    replace_files
    restore_labels
    reload_system
    if $is_upgrade; then
        echo "Upgraded to $version. A running node keeps its version until a restart: systemctl restart raftd"
    else
        echo "Installed $version. Next: raftd-node install BUNDLE. Or write its options to /etc/default/raftd, and start it:"
        echo "    systemctl enable --now raftd"
    fi
    echo "The manual is in $prefix/share/doc/raftd."
}

uninstall_node() {
    local paths
    [ -e $record ] || fail "nothing is installed by this script: $record is missing"
    if has_systemd; then
        systemctl disable --quiet --now raftd
    fi
    paths=$(<$record)
    printf '%s\n' "$paths" $record | remove_files
    reload_system
    echo "Uninstalled raftd. The user raftd, /etc/default/raftd and the data in /var/lib/raftd are kept."
}

case $* in
'') action=install_node ;;
--uninstall) action=uninstall_node ;;
-h | --help) sed -n '2,/^set /s/^# \?//p' "$0" && exit ;;
*) echo "usage: install.sh [--uninstall | --help]" >&2 && exit 2 ;;
esac
[ "$(id -u)" = 0 ] || fail "run it as root"
$action
