name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        group: [slow, faults, pairs, edge-full, search, reference, upstream, integration]
    uses: ./.github/workflows/group.yml
    with:
      group: ${{ matrix.group }}
      minutes: 360

  # Test nodes need cgroup v1, which GitHub's runners lack. The variable names the label of a runner that has it.
  nodes:
    if: vars.NODE_RUNNER != ''
    uses: ./.github/workflows/group.yml
    with:
      group: nodes
      minutes: 360
      runner: ${{ vars.NODE_RUNNER }}
