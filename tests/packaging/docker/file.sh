#!/usr/bin/env bash
# deploy.sh runs a single file: the banks of the tutorial, with its commands, then with edits, packages and secrets.
# The test works in a copy of the tree, because the script writes .env.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck disable=SC2034
compose_file=docker-compose.yml
# shellcheck source=tests/packaging/docker/common.sh
. tests/packaging/docker/common.sh
require_free_ports 8800 8801 8802 8803
tutorial=$PWD/docs/own-state-machine.md
copy=$(mktemp -d)
app="$copy/my code" secret=secret-0123456789
mkdir "$copy/clone" "$app"
cp -a Dockerfile .dockerignore docker-compose.yml Makefile VERSION .ci admin-ui api server storage "$copy/clone"
cd "$copy/clone"
trap 'jobs -p | xargs -r kill; finish; docker rmi --no-prune "raftd-$project" >/dev/null 2>&1 || true; rm -rf "$log" "$copy"' EXIT
printf '%s\n' "COMPOSE_PROJECT_NAME=$project" RAFTD_PORT_PREFIX=880 >.env

print_block() { # PAGE LANGUAGE: prints the first one.
    sed -n "/^\`\`\`$2\$/,/^\`\`\`\$/{/^\`\`\`\$/q;/^\`/!p}" "$1"
}

run() { # COMMAND...
    "$@" >"$log" 2>&1 </dev/null || fail "$*: $(tail -n 30 "$log")"
}

run_from_page() { # PAGE FILE
    run bash -c "$(grep -om 1 "server/package/deploy.sh $2" "$1" || echo false)"
}

deposit_gives() { # BALANCE DESCRIPTION
    [[ $(curl -s -d '{"op":"deposit","to":"ann","amount":5}' http://127.0.0.1:8802/v1/propose) == *"\"result\":$1}" ]] || fail "$2"
    check "$2"
}

rejects() { # FILE MESSAGE_IN_THE_LAST_LINE
    local before
    before=$(cat .env && ls -A .deploy && cat .deploy/*/* && "${compose[@]}" ps -q)
    if server/package/deploy.sh "$1" >"$log" 2>&1 || [[ $(tail -n 1 "$log") != *"$2"* ]]; then
        fail "$1 is rejected with '$2': $(tail -n 30 "$log")"
    fi
    [ "$(cat .env && ls -A .deploy && cat .deploy/*/* && "${compose[@]}" ps -q)" = "$before" ] || fail "$1 changes nothing"
    check "'$2' is rejected, and changes nothing"
}

check_secrets() {
    run docker run --rm --user 0 "raftd-$project" sh -c "! grep -rs $secret /app /opt /list /root /tmp"
    check "the image has no secret"
}

# -- In the top of the clone --
print_block "$tutorial" python >bank.py
run_from_page "$tutorial" bank.py
[ "$(wc -l <"$log")" -le 6 ] || fail "each step prints one line: $(cat "$log")"
deposit_gives 5 "the tutorial's bank in Python runs"
print_block "$tutorial" js >bank.mjs
run_from_page "$tutorial" bank.mjs
deposit_gives 10 "the tutorial's bank in JavaScript runs on the same data"
sed 's/Service("bank")/Service("shop")/' bank.py >shop.py
rejects shop.py "belongs to the Service bank"
for file in broken.py broken.mjs; do
    echo 'total = (' >$file
    rejects $file SyntaxError
    ! grep -q "no file beside it" "$log" || fail "a syntax error gets no advice about files"
done

# -- Beside secrets, with packages from a server of this test --
mkdir -p "$copy"/packages/{package,extra-1.dist-info}
(
    cd "$copy/packages"
    touch extra.py extra-1.dist-info/RECORD package/index.js
    printf '%s\n' 'Metadata-Version: 2.1' 'Name: extra' 'Version: 1' >extra-1.dist-info/METADATA
    printf '%s\n' 'Wheel-Version: 1.0' 'Root-Is-Purelib: true' >extra-1.dist-info/WHEEL
    python3 -m zipfile -c extra-1-py3-none-any.whl extra.py extra-1.dist-info
    echo '{ "name": "extra", "version": "1.0.0" }' >package/package.json
    tar -czf extra.tgz package
)
gateway=$(docker inspect -f '{{range .NetworkSettings.Networks}}{{.Gateway}}{{end}}' "$(containers | head -n 1)")
python3 -m http.server -b "$gateway" -d "$copy/packages" 8800 >/dev/null 2>&1 &
until_true 60 "the packages are served" curl -sf "http://$gateway:8800/"
mkdir "$app/.git"
for name in .env .npmrc .git/config id.key settings.py settings.mjs; do
    echo "TOKEN='$secret'" >"$app/$name"
done
sed '1i import settings' bank.py >"$app/my bank.py"
rejects "$app/my bank.py" "No module named 'settings'"
grep -q "no file beside it" "$log" || fail "a missing module gets advice about files"
printf '%s\n' "http://$gateway:8800/extra-1-py3-none-any.whl?token=$secret" 'raftd-client @ file:///clone/build/dist/raftd_client.whl' >"$app/requirements.txt"
(umask 077 && sed '1i import extra' bank.py | sed 's/+ amount/+ 2 * amount/' >"$app/new" && mv "$app/new" "$app/my bank.py")
run server/package/deploy.sh "$app/my bank.py"
deposit_gives 20 "an edit with a package runs on the same data"
check_secrets

cat >"$app/package.json" <<END
{ "scripts": { "prepare": "false" },
  "dependencies": { "extra": "http://$gateway:8800/extra.tgz?token=$secret", "raftd-client": "file:../raftd-client.tgz" } }
END
cat >"$app/package-lock.json" <<END
{ "lockfileVersion": 3, "packages": { "": { "dependencies": { "raftd-client": "file:../raftd-client.tgz" } },
  "node_modules/raftd-client": { "version": "0.8.0", "resolved": "file:../raftd-client.tgz" } } }
END
sed '1i import "extra"; crypto.randomUUID();' bank.mjs >"$app/my bank.mjs"
run server/package/deploy.sh "$app/my bank.mjs"
deposit_gives 25 "JavaScript runs with a package"
check_secrets
sed -i 's/"scripts"/"private": true, &/' ".deploy/$project/package.json"
run docker build ".deploy/$project"
[[ $(<"$log") == *"added 1 package"* && $(<"$log") != *"Setting up"* ]] || fail "only npm runs again: $(tail -n 30 "$log")"
check "an edit of package.json installs none of Debian's packages"

cp -R ".deploy/$project" "$copy/folder"
echo "RAFTD_APP=$(realpath "$copy/folder")" >>.env
cp "$app/settings.mjs" "$copy/folder"
sed -i 's/^/export const /' "$copy/folder/settings.mjs"
sed -i '1i import "./settings.mjs";' "$copy/folder/my_bank.mjs"
run server/package/deploy.sh "$copy/folder"
deposit_gives 30 "a copy of the script's folder takes more modules, and keeps the data"
echo "a single file: $checks checks passed"
