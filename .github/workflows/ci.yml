name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: quick, steps: quick, minutes: 20 }
          - { name: full, steps: "", minutes: 90 }
    runs-on: ubuntu-latest
    timeout-minutes: ${{ matrix.minutes }}
    container:
      image: debian:bookworm
      # The tests create network and mount namespaces, and need an init process that reaps orphans.
      options: --privileged --init
    steps:
      - name: Install git
        run: apt-get -q update && apt-get -q -y install --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The lint and the upgrade tests read earlier commits.
          persist-credentials: false
      - name: Run the checks
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run ${{ matrix.steps }}
