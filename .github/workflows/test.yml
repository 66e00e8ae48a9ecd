# Runs the tests that every change must pass on Debian 12, and the README's commands on Debian 13.
# Once a week, or on request, it also runs the checks that take too long for a release.
name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: "0 3 * * 0"
jobs:
  debian-12:
    runs-on: ubuntu-latest
    container:
      image: debian:bookworm
      options: --privileged # for the network namespaces of the suites
    timeout-minutes: 120
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git ca-certificates
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The previous release is built from the history.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
      - run: script/toolchain
      - run: .ci/run
  debian-13:
    runs-on: ubuntu-latest
    container:
      image: debian:trixie
      options: --privileged # for the network namespaces of the suites
    timeout-minutes: 120
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git ca-certificates
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The previous release is built from the history.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
      - run: script/toolchain
      - run: script/demo
      - run: script/test
      - run: script/test --server
      - run: ROLLCALL_TEST_BUILD=build/release script/test --caf /usr # also the programs that script/test leaves out
  weekly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        step: [tests, debian-12, reference, workload, single-files, clang, pure-tsan, gateway-asan, actor-canaries,
               properties, fuzzing, container, newest-clang, newest-gcc, arm64, tsan, packages]
    runs-on: ubuntu-latest
    container:
      image: debian:bookworm
      options: --privileged # for mounts in a chroot, and for network namespaces
    timeout-minutes: 360
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git ca-certificates
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The previous release is built from the history.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
      - run: script/toolchain
      - run: script/bootstrap --all
      - run: script/release-check ${{ matrix.step }} || { tail -n 200 build/release-check/*/*.log; exit 1; }
