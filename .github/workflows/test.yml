# Runs the tests that every change must pass, on the oldest supported system.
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
      - run: .ci/run
  all:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    container: debian:bookworm
    timeout-minutes: 360
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
      - run: script/test --all
