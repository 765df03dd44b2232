# Runs each step of `.ci/run full` on a machine of its own, all with one seed.
name: full

on:
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier run, to repeat it
        type: string

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      steps: ${{ steps.list.outputs.steps }}
      seed: ${{ steps.list.outputs.seed }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: |
          steps=$(.ci/run full --list | jq -cRn '[inputs]')
          printf 'steps=%s\nseed=%d\n' "$steps" $((RANDOM * 32768 + RANDOM + 1)) >>"$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.step }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    uses: ./.github/workflows/run.yml
    with:
      arguments: full ${{ matrix.step }}
      seed: ${{ inputs.seed || needs.list.outputs.seed }}
