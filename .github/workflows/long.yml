name: Long runs

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

env:
  DOTNET_CLI_TELEMETRY_OPTOUT: 1
  DOTNET_NOLOGO: 1

defaults:
  run:
    shell: bash

jobs:
  long:
    name: ${{ matrix.check }}
    strategy:
      fail-fast: false
      matrix:
        check:
          - simulation
          - locks
          - memory
          - failing-calls
          - planted-bugs
          - client
          - joining
          - moving
          - fuzzing
          - threads
          - cluster
          - full-heap
          - backups
          - chaos
          - clients
          - differential
          - mixed-apply
          - official-etcd
          - system-calls
          - kubernetes
          - full-size
          - busy
          - upgrade
          - previous-manual
          - drills
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # The scripts need root on Debian 12, and make namespaces and mounts.
    container:
      image: debian:12
      options: --privileged --init
      # An overlay mount needs a file system below it that is no overlay.
      volumes: [/tmp]
    steps:
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates curl git libicu72 procps python3
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          # .ci/setup/previous builds the previous release.
          fetch-depth: 0
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: 11.0.x
      - uses: actions/setup-node@v7
        with:
          node-version: 26.15.1
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/long ${{ matrix.check }}
