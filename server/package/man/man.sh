#!/bin/sh
# man.sh TEMPLATE PROGRAM VERSION DATE: the manual page on standard output. Synopsis and options are what the program itself says, so that
# the page has no option too few and none too many.
set -eu
template=$1
program=$2
version=$3
date=$4
name=$(basename "$program")

# awk would not notice that the program does not run.
# shellcheck disable=SC2086 # Words: what runs a program for another processor, if it is one.
${EMULATOR:-} "$program" --version >/dev/null

awk -v version="$version" -v date="$date" -v program="${EMULATOR:-} '$program'" -v name="$name" '
function plain(text) {
    gsub(/\\/, "\\\\", text)
    gsub(/-/, "\\-", text)
    gsub(/`/, "\\(ga", text)
    return text ~ /^[.\047]/ ? "\\&" text : text
}
# An entry has two columns, with at least two spaces between them. Any other line is text, or continues an entry.
function print_line(line) {
    if (line !~ /^  [^ ]/) {
        sub(/^ +/, "", line)
        print (line == "" ? ".PP" : plain(line))
    } else if (match(substr(line, 3), /  +/)) {
        printf ".TP\n.B %s\n%s\n", plain(substr(line, 3, RSTART - 1)), plain(substr(line, 2 + RSTART + RLENGTH))
    }
}
# Prints the entries of the help that match the pattern, and their headings if `has_headings` is set.
function print_entries(pattern, has_headings,    command, line, before, is_inside) {
    command = program " --help"
    while ((command | getline line) > 0) {
        if (line !~ /^   /) is_inside = line ~ pattern
        if (is_inside && has_headings && sub(/:$/, "", before)) print ".SS " before
        if (is_inside) print_line(line)
        before = line ~ /^ / ? "" : line
    }
    close(command)
}
function print_subcommand(subcommand,    command, line) {
    command = program " " subcommand " --help"
    print ".SS " name " " subcommand
    while ((command | getline line) > 0) print_line(line)
    close(command)
}
/^@SYNOPSIS@$/ { print_entries("^  " name " ", 0); next }
/^@OPTIONS@$/ { print_entries("^  --[a-z]", 1); next }
/^@EXIT_CODES@$/ { print_entries("^  [0-9]", 0); next }
$1 == "@SUBCOMMANDS@" { for (i = 2; i <= NF; i++) print_subcommand($i); next }
{ gsub(/@VERSION@/, version); gsub(/@DATE@/, date); print }
' "$template"
