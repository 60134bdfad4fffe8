#!/bin/sh
# Writes the C file with the table of what is built in: api/assets.sh FILE... > assets.c. Compile it with --embed-dir=. in
# the same folder.
#
# The page loads its files from a folder that is named after the contents of all of them. So browsers may keep them, and a
# node of another build has no such folder. The files refer to each other by relative URLs, so only index.html names it.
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

digest() {
    sha256sum | cut -c 1-16
}

# Prints the bytes of a file as numbers. The compiler cannot embed a temporary file.
list_bytes() {
    od -An -v -tu1 -w1 "$1" | sed 's/$/,/'
}

# describe_body ARRAY FILE
describe_body() {
    printf '{"\\"%s\\"", (const char *)%s, sizeof %s - 1}' "$(digest < "$2")" "$1" "$1"
}

# add_row PATH IS_IMMUTABLE, for the current file.
add_row() {
    echo "    {\"$1\", \"$type\", $2, $bodies}," >> "$work/rows"
}

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
unset GZIP # It would add options.
folder=page-$(sha256sum "$@" | digest)

echo '/* Made by api/assets.sh. */'
echo '#include "api/http/route.h"'
number=0
for file in "$@"; do
    type=$(content_type "$file")
    name=${file#*/} # Behind admin-ui/ or api/: a folder in there is part of the path.
    echo "static const unsigned char plain_${number}[] = {"
    if [ "$name" = index.html ]; then
        sed -E "s,(src|href)=\"([^\":]+\.(js|css|svg))\",\1=\"$folder/\2\",g" "$file" > "$work/index.html"
        file=$work/index.html
        list_bytes "$file"
    else
        echo "#embed \"$file\" suffix(,)"
    fi
    echo '    0};'
    gzip -9 -n < "$file" > "$work/gzip"
    echo "static const unsigned char gzip_${number}[] = {"
    list_bytes "$work/gzip"
    echo '    0};'
    bodies="$(describe_body "plain_$number" "$file"), $(describe_body "gzip_$number" "$work/gzip")"
    add_row "/$name" false
    case $name in
    index.html) add_row / false ;;
    *.js | *.css | *.svg) add_row "/$folder/$name" true ;;
    esac
    number=$((number + 1))
done
echo 'const struct asset asset_table[] = {'
cat "$work/rows"
echo '};'
echo 'const size_t asset_count = sizeof asset_table / sizeof asset_table[0];'
