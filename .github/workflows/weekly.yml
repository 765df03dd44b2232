# Looks for known vulnerabilities and runs the quick tests, with the latest patch release of each supported Go.
# The quick tests also run on macOS.
name: weekly

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  make:
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04]
        target: [vulncheck, test]
        go: ["1.26", "1.27"]
        include:
          - os: macos-15
            target: test
            go: "1.26"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ matrix.go }}
          check-latest: true
          cache: false
      - run: make ${{ matrix.target }}
