# Completion of raftctl for bash. What there is to complete is asked of the program itself, and the ids of members of the cluster.

# PROGRAM COMMAND ARGUMENT...: runs a command with the endpoints and credentials of the line. bash cuts URLs in COMP_WORDS.
_raftctl_run() {
    local words reach=() i
    read -ra words <<<"${COMP_LINE-${COMP_WORDS[*]}}"
    for ((i = 1; i < ${#words[@]}; i++)); do
        case ${words[i]} in
        --endpoints=* | --token-file=* | --tls-*=*) reach+=("${words[i]}") ;;
        --endpoints | --token-file | --tls-*) reach+=("${words[i]}" "${words[i + 1]-}") ;;
        esac
    done
    "$1" "$2" --timeout 1s "${reach[@]}" "${@:3}" 2>/dev/null
}

# PROGRAM ROLE: the IDs and names of members whose role begins so.
_raftctl_ids() {
    _raftctl_run "$1" members | sed -nE "/^[0-9]+ +$2/{ h; s/ .*//p; g; s/.* ([[:alnum:]_.-]+)\$/\1/p; }"
}

# PROGRAM PREFIX: the first keys with that prefix, each up to its next slash. Other users choose them, so it omits those that a shell would expand.
_raftctl_keys() {
    _raftctl_run "$1" ls -- "$2" | head -n 5000 | grep -x '[[:alnum:]_./:@%+=,-]*' | sed -E "s|^(.{${#2}}[^/]*/).*|\1|" | uniq
}

# POSITION HELP: succeeds if the words after the command at POSITION are only options with their values, so that a key comes next.
_raftctl_expects_key() {
    local i
    for ((i = $1 + 1; i < COMP_CWORD; i++)); do
        case ${COMP_WORDS[i]} in
        = | :) ((++i < COMP_CWORD)) || return ;; # bash cuts a value at these characters.
        -- | --*=*) ;;
        -*) [[ $2 == *$'\n'"  ${COMP_WORDS[i]}  "* ]] || [ "${COMP_WORDS[i + 1]}" = = ] || ((++i < COMP_CWORD)) || return ;;
        *) return 1 ;;
        esac
    done
}

_raftctl() {
    local program=${COMP_WORDS[0]} word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]} overview help commands command='' i value text
    overview=$("$program" --help 2>/dev/null) || return
    help=$overview
    commands=$(sed -n 's/^  raftctl \([a-z][a-z]*\) .*/\1/p' <<<"$help" | sort -u)
    for ((i = 1; i < COMP_CWORD; i++)); do
        if grep -qxF -- "${COMP_WORDS[i]}" <<<"$commands"; then
            command=${COMP_WORDS[i]}
            help=$("$program" "$command" --help)
            break
        fi
    done
    # The line of the option or subcommand before the cursor names its value, and lists the choices. The command's own line counts first.
    read -r value text < <(awk -v name="$before" '
        /^  --/ && $1 == name { $1 = ""; print; exit }
        /^  raftctl / && $3 == name && $3 ~ /^[a-z]/ { print $4; exit }' <<<"$help"$'\n'"$overview")
    case $value in
    FILE) mapfile -t COMPREPLY < <(compgen -f -- "$word") && return ;;
    FORMAT | LEVEL) mapfile -t COMPREPLY < <(compgen -W "$(sed -E 's/.*:|\(.*\)|,| or / /g' <<<"$text")" -- "$word") && return ;;
    INDEX) mapfile -t COMPREPLY < <(compgen -W "$(cut -s -d '"' -f 2 <<<"$text")" -- "$word") && return ;;
    esac
    if [[ $word == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(sed -n 's/^  \(--[a-z][a-z-]*\).*/\1/p' <<<"$help")" -- "$word")
    elif [ -z "$command" ]; then
        mapfile -t COMPREPLY < <(compgen -W "$commands" -- "$word")
    elif [ "$command $before" = 'members remove' ]; then
        mapfile -t COMPREPLY < <(compgen -W "$(_raftctl_ids "$program" '')" -- "$word")
    elif [ "$command $before" = 'members promote' ]; then
        mapfile -t COMPREPLY < <(compgen -W "$(_raftctl_ids "$program" learner)" -- "$word")
    elif [ "$before" = transfer ]; then
        mapfile -t COMPREPLY < <(compgen -W "$(_raftctl_ids "$program" voter)" -- "$word")
    elif [[ $command = import && $before != --prefix ]] || { [ "$command" = sync ] && ! _raftctl_expects_key "$i" "$overview"; }; then
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
    elif [[ $command =~ ^(put|get|del|ls|du|export|sync)$ && " ${COMP_WORDS[*]}" != *' --from'* ]] && _raftctl_expects_key "$i" "$overview"; then
        mapfile -t COMPREPLY < <(_raftctl_keys "$program" "$word")
        [[ ${COMPREPLY[0]-} != */ ]] || compopt -o nospace 2>/dev/null
    elif ((COMP_CWORD == i + 1)); then
        mapfile -t COMPREPLY < <(compgen -W "$(sed -n "s/^  raftctl $command \[\{0,1\}\([a-z][a-z-]*\)\]\{0,1\} .*/\1/p" <<<"$help")" -- "$word")
    fi
}
complete -o filenames -F _raftctl raftctl
