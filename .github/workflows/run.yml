# Calls .ci/run, for the workflows gate and full.
name: run

on:
  workflow_call:
    inputs:
      arguments:
        type: string
        default: ""
      seed:
        type: string
        default: "1"

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm
      # The suites create network namespaces, and wait until orphaned processes are reaped.
      options: --privileged --init
    defaults:
      run:
        shell: bash
    env:
      GOCACHE: /var/cache/go/build
      GOMODCACHE: /var/cache/go/mod
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the previous release is built from the history
          persist-credentials: false
      - name: Let root use the checkout
        run: chown -R root:root .
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - id: cache
        uses: actions/cache/restore@v4
        with:
          path: /var/cache/go
          key: go-${{ github.sha }}
          restore-keys: go-
      - name: Run the steps
        env:
          ARGUMENTS: ${{ inputs.arguments }}
          SEED: ${{ inputs.seed }}
        run: |
          read -ra arguments <<<"$ARGUMENTS"
          .ci/run "${arguments[@]}"
      # One step of the full run would save too little for the others.
      - if: github.event_name == 'push'
        uses: actions/cache/save@v4
        with:
          path: /var/cache/go
          key: ${{ steps.cache.outputs.cache-primary-key }}
