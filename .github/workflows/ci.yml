name: CI

on:
  push:
    branches: [main]
    tags: ["*"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # .ci/run installs Debian's packages as root, and the tests create namespaces and mounts.
    # rustup takes the version of Rust from rust-toolchain.toml.
    container:
      image: rust:trixie
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The tests build Kubo.
      - uses: actions/setup-go@v7
        with:
          go-version-file: tests/fixtures/kubo/go.mod
          cache-dependency-path: tests/fixtures/kubo/go.sum
      # The web page's checks and the tested clients need a newer Node.js than Debian has.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update -qq && apt-get install -y -qq procps
      # .ci/run installs its tools and two older Kubos from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # setup-python has no builds for Debian. The venv keeps conda's other programs out of PATH.
      - name: Install Python
        run: |
          micromamba create -q -y -p /opt/conda-python --override-channels -c conda-forge "python=$(cat .python-version)"
          /opt/conda-python/bin/python -m venv /opt/python
          echo /opt/python/bin >>"$GITHUB_PATH"
      - run: .ci/run

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The gate checks licences and sources. This needs a network, for the RustSec database.
      - run: cargo install --locked cargo-deny --version 0.19.0
      - run: cargo deny --locked check advisories

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The gate only mutates the seeds. Coverage guidance needs a build of its own.
      - run: cargo xtask fuzz --seconds 30

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The programs need a C library at least as new as this one.
    container: rust:bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The packages take their commit and the time of their files from Git.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update -qq && apt-get install -y -qq dpkg-dev gcc-aarch64-linux-gnu qemu-user
      - run: rustup target add aarch64-unknown-linux-gnu
      - run: cargo package-release
      - run: cargo package-release --target aarch64-unknown-linux-gnu
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: target/dist
          if-no-files-found: error
      # An ARM peer under qemu-user, in one cluster with an x86-64 peer.
      - run: |
          export CLUSTER_AARCH64_BIN=$PWD/target/aarch64-unknown-linux-gnu/release
          cargo test --locked --workspace --features all-tiers --test interop -- --ignored aarch64::

  platforms:
    strategy:
      fail-fast: false
      matrix:
        include:
          - os: ubuntu-24.04-arm
            programs: -p cluster-service -p cluster-ctl -p cluster-follow
            tests: --workspace
          - os: macos-15
            programs: -p cluster-service -p cluster-ctl -p cluster-follow
            tests: --workspace
          - os: windows-2025
            programs: -p cluster-ctl
            tests: -p cluster-ctl -p cluster-transfer --bins --lib
    runs-on: ${{ matrix.os }}
    timeout-minutes: 120
    env:
      # Windows has no assembler for aws-lc.
      AWS_LC_SYS_PREBUILT_NASM: 1
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: cargo build --locked ${{ matrix.programs }}
      - run: cargo test --locked --no-fail-fast ${{ matrix.tests }}

  book:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The gate checks the links between pages. In the book they work only if SUMMARY.md lists their target.
      - name: Check that the book has every page
        working-directory: docs
        run: |
          git ls-files '*.md' ':!SUMMARY.md' | while read -r page; do
            grep -qF "($page)" SUMMARY.md || { echo "SUMMARY.md lacks $page"; exit 1; }
          done
      - run: cargo install --locked mdbook --version 0.5.4
      - run: mdbook build docs
      - uses: actions/upload-artifact@v7
        with:
          name: book
          path: target/book
          if-no-files-found: error
