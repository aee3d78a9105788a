name: Test group

on:
  workflow_call:
    inputs:
      group:
        description: A group of test/runner/tiers.ts
        type: string
        required: true
      minutes:
        type: number
        required: true
      runner:
        type: string
        default: ubuntu-24.04

permissions:
  contents: read

jobs:
  run:
    name: ${{ inputs.group }}
    runs-on: ${{ inputs.runner }}
    timeout-minutes: ${{ inputs.minutes }}
    # .ci/run installs Debian's packages, and the suites create network namespaces. Node.js 20 is the oldest supported.
    container:
      image: node:20-bookworm
      options: --privileged --init --ulimit nofile=65536 --shm-size 4g
    env:
      GROUP: ${{ inputs.group }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests run the releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version-file: test/clients/go/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run --group "$GROUP"
