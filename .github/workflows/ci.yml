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
        group: [unit, edge, tools, api, releases, scenarios]
    uses: ./.github/workflows/group.yml
    with:
      group: ${{ matrix.group }}
      minutes: 35
