# Completion of raftd for bash. What there is to complete is asked of the program itself.
_raftd() {
    local program=${COMP_WORDS[0]} word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]} help commands value text
    help=$("$program" --help 2>/dev/null) || return
    commands=$(sed -n 's/^  raftd \([a-z][a-z]*\) .*/\1/p' <<<"$help")
    # The line of the option before the cursor names its value, and lists the choices.
    read -r value text < <(awk -v name="$before" '/^  --/ && $1 == name { $1 = ""; print }' <<<"$help")
    if ((COMP_CWORD > 1)) && grep -qxF -- "${COMP_WORDS[1]}" <<<"$commands"; then
        help=$("$program" "${COMP_WORDS[1]}" --help) # It has options of its own.
    fi
    case "$before $value" in
    *' FILE' | *' FOLDER') mapfile -t COMPREPLY < <(compgen -f -- "$word") && return ;;
    *' FORMAT' | *' LEVEL') mapfile -t COMPREPLY < <(compgen -W "$(sed -E 's/\(.*\)|,| or / /g' <<<"$text")" -- "$word") && return ;;
    '--machine NAME') mapfile -t COMPREPLY < <(compgen -W 'hashmap register etcd sqlite' -f -- "$word") && return ;;
    esac
    if [[ $word == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(sed -n 's/^  \(--[a-z][a-z0-9-]*\).*/\1/p' <<<"$help")" -- "$word")
    elif ((COMP_CWORD == 1)); then
        mapfile -t COMPREPLY < <(compgen -W "$commands" -- "$word")
    fi
}
complete -o filenames -F _raftd raftd
