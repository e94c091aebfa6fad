name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  DOTNET_CLI_TELEMETRY_OPTOUT: 1
  DOTNET_NOLOGO: 1

defaults:
  run:
    shell: bash

jobs:
  tests:
    name: The README's tests on ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-latest, ubuntu-24.04-arm, windows-latest, macos-latest]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: dotnet run -c Release --project samples/FirstSteps -- --once
      - run: dotnet test -c Release --max-parallel-test-modules 1

  debian:
    name: ${{ matrix.script }}
    strategy:
      fail-fast: false
      matrix:
        script:
          - .ci/run lint bench
          - .ci/run unit
          - .ci/run fuzzing docs simulation
          - .ci/run end-to-end
          - .ci/run interop
          - .ci/run release stress
          - .ci/arm64
    runs-on: ubuntu-latest
    timeout-minutes: 90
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
          # release.sh compares its version with the tags.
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
      - run: ${{ matrix.script }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: times-${{ strategy.job-index }}
          path: artifacts/ci/*.tsv
          if-no-files-found: ignore

  # Releases are made on Linux, so these two jobs build there and run on the real system.
  build:
    name: Build for ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        system: [win-x64, osx-arm64, osx-x64]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: ./publish.sh artifacts/bin "" ${{ matrix.system }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.system }}
          path: artifacts/bin
          retention-days: 1

  start:
    name: Run the build for ${{ matrix.system }}
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include:
          - { system: win-x64, runner: windows-latest }
          - { system: osx-arm64, runner: macos-latest }
          - { system: osx-x64, runner: macos-15-intel }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: ${{ matrix.system }}
      - if: runner.os == 'macOS'
        run: codesign --verify --strict etcd etcdctl etcdutl
      - run: |
          chmod +x etcd*
          ./etcd &
          trap 'kill $!' EXIT
          for _ in $(seq 60); do ./etcdctl endpoint health && break; sleep 1; done
          ./etcdctl put greeting hello
          ./etcdctl get greeting | grep hello
          ./etcdctl snapshot save snapshot.db
          ./etcdutl snapshot restore snapshot.db --data-dir restored
