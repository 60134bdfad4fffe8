# Sourced by resize.sh and scale.sh.
# shellcheck shell=bash

# Replaces the contents of .env atomically, and keeps its mode. A truncated file would start the nodes without their tokens.
write_env_file() { # LINE...
    local file=.env
    [ ! -L $file ] || file=$(realpath $file)
    cp -p "$file" "$file.new"
    printf '%s\n' "$@" >"$file.new"
    mv "$file.new" "$file"
}
