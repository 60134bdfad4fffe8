#!/usr/bin/env bash
# The Debian package: built twice in two places it has the same bytes; manual page, completion and unit hold what the program says.
# tests/packaging/debian/systemd.sh installs it.
set -euo pipefail
cd "$(dirname "$0")/../../.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

checks=0
check() {
    checks=$((checks + 1))
    echo "ok $checks: $1"
}
fail() {
    echo "not ok: $1" >&2
    exit 1
}

# -- Built twice --
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct 2>/dev/null || stat -c %Y VERSION)
export SOURCE_DATE_EPOCH CCACHE_DISABLE=1 # A cache would return the first build's objects.
mkdir -p "$work/here/build" "$work/somewhere/further/away"
git ls-files -z | xargs -0 cp --parents --target-directory "$work/somewhere/further/away"
# The first build reuses this tree's objects. Man pages are generated again, since they contain the date of the last commit.
rm -rf build/deb/man3 build/deb/*.[18]
{ make dist "DIST=$work/here/build" && make -C "$work/somewhere/further/away" deb; } >"$work/log" 2>&1 || { cat "$work/log"; fail "the package cannot be made"; }
package=$(cd "$work/somewhere/further/away/build" && echo raftd_*.deb)
cmp "$work/here/build/$package" "$work/somewhere/further/away/build/$package" || fail "two builds differ"
check "two builds in two places are the same $(stat -c %s "$work/here/build/$package") bytes"

make -s checksums "DIST=$work/here/build"
[ "$(cd "$work/here/build" && sha256sum -c SHA256SUMS | grep -c 'OK$')" = 3 ] || fail "the package, the tarball and raftd-bundle lack checksums"
tar -xf "$work/here/build/${package%.deb}.tar.gz" -C "$work"
# The second option ends the program once it has loaded the state machine.
error=$("$work/${package%.deb}/bin/raftd" --machine sqlite --data-dir /dev/null/data 2>&1 || true)
[[ $error == */dev/null/data* ]] || fail "the tarball's raftd does not run: $error"
PYTHONPATH=$work/${package%.deb}/share/raftd/python python3 -m unittest discover -q "$work/${package%.deb}/share/raftd/examples/jobs" ||
    fail "the tarball's example does not run with its Python library"
check "the package and the tarball have checksums, and the tarball works in any directory"

# -- What is in it --
root=$work/root
dpkg-deb -x "$work/here/build/$package" "$root"
raftd=$root/usr/bin/raftd
raftctl=$root/usr/bin/raftctl
for program in "$raftd" "$raftctl"; do
    ! grep -qaF "$work" "$program" || fail "$program names the place where it was built"
done
check "the binary does not say where it was built"
for library in libraft libraftclient libraftd; do
    dpkg-deb -I "$work/here/build/$package" shlibs | grep -qx "$library 1 raftd (>= .*)" || fail "who is linked against $library does not get the package"
    [ -s "$root/usr/lib/$library.so" ] || fail "$library.so leads nowhere"
    ! grep -qaF "$work" "$root/usr/lib/$library.a" || fail "$library.a names the place where it was built"
done
check "its libraries can be linked and run"
.ci/check-docs "$root/usr/share/doc/raftd" || fail "the manual has dead links"

{ "$raftd" --help && "$raftd" doctor --help && "$raftd" replay --help; } | grep -oE -- '--[a-z][a-z0-9-]*' | sort -u >"$work/options"
[ "$(wc -l <"$work/options")" -ge 20 ] || fail "the options cannot be read from --help"
zcat "$root/usr/share/man/man8/raftd.8.gz" >"$work/raftd.8"
grep -oE -- '\\-\\-[a-z][a-z0-9\\-]*' "$work/raftd.8" | tr -d '\134' | sed 's/-$//' | sort -u >"$work/manual"
diff "$work/options" "$work/manual" || fail "the manual has other options than the program"
check "the manual page has the program's options, all $(wc -l <"$work/options")"
"$raftctl" --help | sed -n 's/^  \(--[a-z][a-z-]*\).*/\1/p' | sort -u >"$work/ctl_options"
[ "$(wc -l <"$work/ctl_options")" -ge 20 ] || fail "the options of raftctl cannot be read from --help"
zcat "$root/usr/share/man/man1/raftctl.1.gz" >"$work/raftctl.1"
sed -n 's/^\.B \(\\-\\-[a-z].*\)/\1/p' "$work/raftctl.1" | tr -d '\134' | sed 's/ .*//' | grep -v '^--help$' | sort -u >"$work/ctl_manual"
diff <(grep -v '^--help$' "$work/ctl_options") "$work/ctl_manual" || fail "the manual of raftctl has other options than the program"
check "and that of raftctl its, all $(wc -l <"$work/ctl_options")"
if command -v groff >/dev/null; then
    zcat "$root/usr/share/man/man8/raftd-node.8.gz" >"$work/raftd-node.8"
    zcat "$root/usr/share/man/man1/raftd-bundle.1.gz" >"$work/raftd-bundle.1"
    for page in raftd.8 raftctl.1 raftd-node.8 raftd-bundle.1; do
        warnings=$(groff -man -ww -Tutf8 "$work/$page" 2>&1 >/dev/null)
        [ -z "$warnings" ] || fail "$page: $warnings"
    done
    check "groff has nothing against it"
else
    echo "skipped: there is no groff"
fi

completed() { # WORD...: what the last one can become
    # shellcheck disable=SC2016
    PATH=$root/usr/bin:$PATH bash -c '
        . "$0/$1"
        COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
        "_${1//-/_}"
        printf "%s\n" "${COMPREPLY[@]}"' "$root/usr/share/bash-completion/completions" "$@"
}
[ "$(completed raftd --data)" = --data-dir ] || fail "--data is not completed: $(completed raftd --data)"
[ "$(completed raftd hea)" = health ] || fail "hea is not completed"
[ "$(completed raftd --log-format j)" = json ] || fail "the value of --log-format is not completed"
[ "$(completed raftd -- | sort -u)" = "$("$raftd" --help | grep -oE '^  --[a-z0-9-]+' | tr -d ' ' | sort -u)" ] ||
    fail "completion has other options than the program"
check "completion knows the options, their values and what raftd can be asked"
[ "$(completed raftctl st)" = status ] || fail "st is not completed"
[ "$(completed raftctl -- | sort -u)" = "$(cat "$work/ctl_options")" ] || fail "completion of raftctl has other options than the program"
[ "$(completed raftctl watch --c)" = --count ] || fail "an option of watch is not completed"
[ -z "$(completed raftctl status --c)" ] || fail "status is offered an option of another command"
[ "$(completed raftctl --output json members pro)" = promote ] || fail "members pro is not completed"
[ "$(completed raftctl snapshot s)" = save ] || fail "snapshot s is not completed"
for what in save export verify; do
    [ "$(completed raftctl snapshot $what "$work/opti")" = "$work/options" ] || fail "the file of snapshot $what is not completed"
done
[ "$(completed raftctl query --consistency le)" = lease ] || fail "the value of --consistency is not completed"
check "that of raftctl knows its commands, and the options of each"
[ "$(completed raftd-node re | xargs)" = "restore recover reset" ] || fail "the commands of raftd-node are not completed"
[ "$(completed raftd-node install "$work/opti")" = "$work/options" ] || fail "the file of raftd-node install is not completed"
[ "$(completed raftd-bundle --ne)" = --next-authority ] || fail "an option of raftd-bundle is not completed"
check "that of raftd-node and raftd-bundle knows their commands and options"

if command -v systemd-analyze >/dev/null; then
    sed "s|/usr/bin/raftd|$raftd|; /^Documentation=/d" "$root/usr/lib/systemd/system/raftd.service" >"$work/raftd.service"
    said=$(systemd-analyze verify "$work/raftd.service" 2>&1) || fail "the unit: $said"
    [ -z "$said" ] || fail "the unit: $said"
    systemd-analyze security --offline=yes --threshold=20 "$work/raftd.service" >/dev/null || fail "the unit is more exposed than 2.0"
    check "systemd finds nothing wrong with the unit, and an exposure of at most 2.0"
else
    echo "skipped: there is no systemd-analyze"
fi
