name: gate

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

# GitHub keeps only one waiting run in a group, so each push has a group of its own.
concurrency:
  group: gate-${{ github.event_name == 'push' && github.sha || github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    uses: ./.github/workflows/run.yml
