# Runs the tests that every change must pass on Debian 12, and the README's commands on Debian 13.
name: test
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "0 3 * * 0"
jobs:
  debian-12:
    runs-on: ubuntu-latest
    container: debian:bookworm
    timeout-minutes: 120
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2 # for script/syntax-check
        with:
          init-shell: none
      - run: .ci/run
  debian-13:
    runs-on: ubuntu-latest
    container: debian:trixie
    timeout-minutes: 120
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
      - run: script/demo
      - run: script/test
      - run: ROLLCALL_TEST_BUILD=build/release script/test --caf /usr # also the programs that script/test leaves out
  all:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    container: debian:bookworm
    timeout-minutes: 360
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The previous release is built from the history.
      - uses: mamba-org/setup-micromamba@v2 # for script/syntax-check
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: >-
          script/release-check tests previous-tests single-files clang tsan gateway-asan gateway-tsan
          properties fuzzing reference || { tail -n 200 build/release-check/*/*.log; exit 1; }
      - run: script/packages --try
