#!/bin/sh
# Writes the C file with the table of what is built in: api/assets.sh FILE... > assets.c. Compile it with --embed-dir=. in
# the same folder.
set -eu

content_type() {
    case $1 in
    *.html) echo 'text/html; charset=utf-8' ;;
    *.css) echo 'text/css; charset=utf-8' ;;
    *.js) echo 'text/javascript; charset=utf-8' ;;
    *.json) echo 'application/json' ;;
    *.svg) echo 'image/svg+xml' ;;
    *.png) echo 'image/png' ;;
    *) echo "api/assets.sh: no content type for $1" >&2; exit 1 ;;
    esac
}

echo '/* Made by api/assets.sh. */'
echo '#include "api/http/route.h"'
number=0
for file in "$@"; do
    cat <<END
static const unsigned char asset_${number}[] = {
#embed "$file" suffix(,)
    0};
END
    number=$((number + 1))
done
echo 'const struct asset asset_table[] = {'
number=0
for file in "$@"; do
    type=$(content_type "$file")
    name=${file#*/} # Behind admin-ui/ or api/: a folder in there is part of the path.
    etag=$(sha256sum "$file" | cut -c 1-16)
    for path in "/$name" $([ "$name" = index.html ] && echo /); do
        cat <<END
    {"$path", "$type", "\"$etag\"", (const char *)asset_$number, (const char *)asset_$number + sizeof asset_$number - 1},
END
    done
    number=$((number + 1))
done
echo '};'
echo 'const size_t asset_count = sizeof asset_table / sizeof asset_table[0];'
