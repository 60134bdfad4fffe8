#!/usr/bin/env bash
# check-versions.sh FOLDER: fails if a program or library in the folder needs more than RHEL 9 has: glibc 2.34 and GCC 11's libraries.
set -euo pipefail
declare -A newest=([GLIBC]=2.34 [GLIBCXX]=3.4.29 [CXXABI]=1.3.13 [GCC]=11.0)
status=0
while read -r file; do
    [ "$(head -c 2 "$file")" != '#!' ] || continue
    versions=$("${CROSS_COMPILE:-}objdump" -p "$file" | awk '/^Version References:/ { inside = 1 } inside && /^ +0x/ { print $NF }')
    for version in $versions; do
        limit=${newest[${version%%_*}]:-}
        # A name without a number, such as GLIBC_ABI_DT_RELR, sorts last.
        if [ -n "$limit" ] && ! printf '%s\n' "${version#*_}" "$limit" | sort --version-sort --check=quiet; then
            echo "$file needs $version, but the tarball may need at most ${version%%_*}_$limit" >&2
            status=1
        fi
    done
done < <(find "$1" -type f \( -path "$1/bin/*" -o -name '*.so' -o -name '*.so.*' \))
exit $status
