# Sourced from the top of the tree. Makes `python3` the one that .ci/setup installs, where it exists. The tests start Python hundreds of times,
# and a version manager's wrapper takes ten times as long to start.
# shellcheck shell=sh
if [ -x /usr/bin/python3 ]; then
    mkdir -p build/bin
    [ -L build/bin/python3 ] || ln -sf /usr/bin/python3 build/bin/python3
    PATH=$PWD/build/bin:$PATH
fi
