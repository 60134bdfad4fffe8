name: Prepare
description: Installs the tools that .ci/setup does not, and restores the compiler's cache and the previous release.
inputs:
  cache:
    description: The name of the job's cache
    required: true
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get -q -y install --no-install-recommends make gcc ccache # ccache links only the names of installed compilers.
        echo CCACHE_MAXSIZE=1G >>"$GITHUB_ENV"
        echo 'CCACHE_COMPILERCHECK=%compiler% --version' >>"$GITHUB_ENV" # Each job writes the compiler's wrapper anew.
    # tests/fetch gets GCC, Node.js, actionlint, compose 2, CoreDNS, Traefik and Vault with it.
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
        generate-run-shell: false
    # The folder that is added last comes first, so ccache runs the fetched compiler.
    - shell: bash
      run: |
        .ci/toolchain gcc >>"$GITHUB_PATH"
        .ci/toolchain node >>"$GITHUB_PATH"
        echo /usr/lib/ccache >>"$GITHUB_PATH"
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache/ccache
          ~/.cache/raftd-tests/releases
        key: ${{ inputs.cache }}-${{ github.sha }}
        restore-keys: ${{ inputs.cache }}-
