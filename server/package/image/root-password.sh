#!/bin/bash
# Installed in the image as /usr/libexec/raftd/root-password. Arguments: the data directory, the configuration file or "", and etcd's flags.
# At the first start, runs the member with a private client port until the cluster has authentication enabled. Then runs it as configured.
set -eu
[ $$ != 1 ] || trap 'exit 143' TERM # As in container.sh.
directory=$1 file=$2
shift 2
mark=$directory/root-password-applied
private=127.0.0.2 # Distinguishes this start's URL from an earlier one in the lock file.

read_password() { # Prints the password as the contents of a JSON string.
    local LC_ALL=C text=${ETCD_ROOT_PASSWORD:-}
    [ -z "${ETCD_ROOT_PASSWORD_FILE:-}" ] || text=$(cat -- "$ETCD_ROOT_PASSWORD_FILE") || return
    if [[ -z $text || ${#text} -gt 72 || $text = *[[:cntrl:]]* ]] || ! iconv -f UTF-8 -t UTF-8 <<<"$text" &>/dev/null; then
        echo "raftd: ETCD_ROOT_PASSWORD${ETCD_ROOT_PASSWORD_FILE:+_FILE} must have 1 to 72 bytes of UTF-8, without control characters such as CR" >&2
        return 1
    fi
    text=${text//\\/\\\\}
    printf %s "${text//\"/\\\"}"
}

run_privately() { # FLAG...: the last value of an option counts. The health check finds no process `etcd`, so it does not pass yet.
    unset ETCD_CONFIG_FILE ETCD_LISTEN_CLIENT_URLS ETCD_LISTEN_CLIENT_HTTP_URLS ETCD_LISTEN_METRICS_URLS
    [ -n "$file" ] || exec /usr/bin/raftd etcd "$@" --listen-client-urls=http://$private:0 --listen-client-http-urls= --listen-metrics-urls=
    settings=$(sed -E '/^(---|\.\.\.|listen-(client-http|metrics)-urls:)/d' -- "$file")
    exec /usr/bin/raftd etcd "$@" --config-file /dev/stdin <<END
$settings
listen-client-urls: http://$private:0
listen-client-http-urls: ''
listen-metrics-urls: ''
END
}

call_auth() { # PATH JSON: sets `response`, and succeeds on 200. etcdctl would take a password with spaces only on its command line.
    local LC_ALL=C
    response=$({
        printf 'POST /v3/auth/%s HTTP/1.0\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s' "$1" ${#2} "$2" >&3 && cat <&3
    } 2>/dev/null 3<>"/dev/tcp/$private/${url##*:}")
    [[ $response = HTTP/1.?\ 200* ]]
}

enable_auth() { # Other members may make the same calls at the same time.
    local user="{\"name\":\"root\",\"password\":\"$password\"}"
    url=$(grep -s -m 1 -F "http://$private:" "$directory/lock") && call_auth status '{}' || return
    [[ $response != *'"enabled":true'* ]] || return 0
    { call_auth user/add "$user" || call_auth user/changepw "$user"; } &&
        { call_auth role/add '{"name":"root"}' || [[ $response = *'already exists'* ]]; } &&
        call_auth user/grant '{"user":"root","role":"root"}' && call_auth enable '{}'
    return 1 # Only the status shows that this member has applied the change.
}

wait_for_auth() { # Fails if the member ends first.
    local attempts=0 response=
    until enable_auth; do
        kill -0 "$node" 2>/dev/null || return
        ((++attempts % 50)) || echo "raftd: ETCD_ROOT_PASSWORD: still waiting. ${response##*$'\n'}" >&2
        sleep 0.2
    done
}

stop_member() { # Returns its exit code.
    kill "$node" 2>/dev/null || true
    wait "$node"
}

[ -e "$mark" ] || password=$(read_password)
unset ETCD_ROOT_PASSWORD ETCD_ROOT_PASSWORD_FILE
if [ ! -e "$mark" ]; then
    echo "raftd: ETCD_ROOT_PASSWORD: the client ports open once the cluster has authentication enabled" >&2
    is_stopping=false
    trap 'is_stopping=true' TERM INT # Until the member's process ID is known.
    run_privately "$@" &
    node=$!
    trap 'stop_member; exit $?' TERM INT
    # Bash delays or loses a trapped signal that arrives while it runs a command, so this shell only waits.
    wait_for_auth &
    if $is_stopping || ! wait $!; then
        stop_member
        exit
    fi
    stop_member
    : >"$mark"
fi
exec /usr/bin/etcd "$@"
