# Completion of raftd-node for bash. The commands and options come from its help.
_raftd_node() {
    local word=${COMP_WORDS[COMP_CWORD]} help
    help=$("${COMP_WORDS[0]}" --help 2>/dev/null) || return
    if [[ $word == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(sed -n 's/^  \(--[a-z-]*\).*/\1/p' <<<"$help")" -- "$word")
    elif [[ " ${COMP_WORDS[*]:1:COMP_CWORD-1} " =~ \ (install|verify|restore)\  ]]; then
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
    elif [[ ! " ${COMP_WORDS[*]:1:COMP_CWORD-1}" =~ \ [a-z] ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(sed -n 's/^  raftd-node \([a-z]*\) .*/\1/p' <<<"$help")" -- "$word")
    fi
}
complete -o filenames -F _raftd_node raftd-node
