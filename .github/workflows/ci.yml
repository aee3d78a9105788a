name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        group: [unit, edge, guards, tools, api, releases, scenarios]
    uses: ./.github/workflows/group.yml
    with:
      group: ${{ matrix.group }}
      minutes: 35

  portable:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - uses: azure/setup-kubectl@v4
        with:
          version: v1.36.0
      - name: Install and build, as a first start does
        run: npm start -- --version
        shell: bash
      - run: npx vitest run --project=cli portable.slow.ts
