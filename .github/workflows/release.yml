# A tag such as v0.6.0 publishes a release with the files of `make dist`, `dist-clients`, `dist-image` and `dist-chart`, and pushes the
# image, the chart and the tag of the Go module.
# `.ci/run all` tests each target of make here, and each script but sources.sh.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container: debian:bookworm # The tarball takes its libraries, which run with glibc 2.34.
    timeout-minutes: 30
    steps:
      - name: Install git and make
        run: |
          apt-get -q update && apt-get -q -y install --no-install-recommends git ca-certificates make
          apt-get -q -y upgrade # The tarball takes its libraries from this container, whose image may be weeks old.
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Compare the tag with VERSION
        run: test "$GITHUB_REF_NAME" = "v$(cat VERSION)"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - name: Fetch GCC and Node.js
        run: |
          .ci/toolchain gcc >>"$GITHUB_PATH"
          .ci/toolchain node >>"$GITHUB_PATH"
      - run: make dist
      - run: make dist-clients
        if: runner.arch == 'X64' # They are the same for all architectures.
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
          path: build/dist
          if-no-files-found: error

  image:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: make dist-image
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.runner }}
          path: build/dist
          if-no-files-found: error

  distributions:
    needs: packages
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        image: ["ubuntu:22.04", "ubuntu:24.04", "almalinux:9", "amazonlinux:2023"]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
          path: build/dist
      - run: tests/packaging/tarball/distribution.sh build/dist/raftd_*_a??64.tar.gz ${{ matrix.image }}

  sources:
    needs: packages
    runs-on: ubuntu-24.04
    container: debian:bookworm
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
          path: build/dist
          merge-multiple: true
      - run: server/package/tarball/sources.sh build/dist
      - uses: actions/upload-artifact@v4
        with:
          name: sources
          path: build/dist/raftd-library-sources_*
          if-no-files-found: error

  publish:
    needs: [packages, image, distributions, sources]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          path: build/dist
          merge-multiple: true
      - run: make dist-chart && make checksums
      - name: Push the image and the chart
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          server/package/publish.sh "ghcr.io/$GITHUB_REPOSITORY"
      - name: Create the release
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "CHANGELOG.md lists the changes." build/dist/*
      # This is last, because GitHub rejects the push if a workflow has changed on all branches since this commit.
      # Go would take api/go/vX.Y.Z from version 2 on only with another import path.
      - name: Tag the Go module
        run: |
          gh auth setup-git
          git push origin "HEAD:refs/tags/go-$GITHUB_REF_NAME"
