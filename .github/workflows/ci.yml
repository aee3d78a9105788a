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
          node-version: 26
      - uses: azure/setup-kubectl@v4
        with:
          version: v1.36.0
      - name: Install and build, as a first start does
        run: npm start -- --version
        shell: bash
      - run: npx vitest run --project=cli portable.slow.ts

  # The only job that builds the node image from its real downloads, and pulls from a real registry.
  node-image:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm]
        engine: [docker, podman]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    env:
      ENGINE: ${{ matrix.engine }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: azure/setup-kubectl@v4
        with:
          version: v1.36.0
      # A job runs outside any login session, and rootless Podman gets its cgroups from the user's systemd.
      - name: Give rootless Podman a user session
        if: matrix.engine == 'podman'
        run: |
          sudo apt-get update
          sudo apt-get install -y podman dbus-user-session
          sudo loginctl enable-linger "$USER"
          sudo systemctl restart "user@$UID.service"
          echo "XDG_RUNTIME_DIR=/run/user/$UID" >>"$GITHUB_ENV"
          echo "DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/$UID/bus" >>"$GITHUB_ENV"
      - name: Install and build, as a first start does
        run: npm start -- --version
      - run: node src/cli/gunwale.mjs image build --node-engine "$ENGINE"
      - name: Run pods on it
        run: |
          scope=()
          [ "$ENGINE" = docker ] || scope=(systemd-run --user --scope --property=Delegate=yes)
          "${scope[@]}" node src/cli/gunwale.mjs run --nodes 2 --node-engine "$ENGINE" -- \
            bash test/containers/smoke.sh --policies
