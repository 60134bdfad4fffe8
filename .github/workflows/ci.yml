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
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:bookworm
      # The tests create network and mount namespaces, and need an init process that reaps orphans.
      options: --privileged --init
      # The engine of the container tests cannot keep its layers on the job's own overlay.
      volumes: [/var/tmp]
    steps:
      - name: Install git
        run: apt-get -q update && apt-get -q -y install --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The lint and the upgrade tests read earlier commits.
          persist-credentials: false
      - uses: ./.github/actions/prepare
        with:
          cache: ci
      - run: .ci/run
