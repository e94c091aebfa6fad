name: Release

on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:
    inputs:
      tag:
        description: An existing tag, such as v1.2.0
        required: true

permissions:
  contents: read

env:
  DOTNET_CLI_TELEMETRY_OPTOUT: 1
  DOTNET_NOLOGO: 1
  TAG: ${{ inputs.tag || github.ref_name }}

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # Debian 12 sets the oldest glibc that the executables need. It has no other SDK that the build could prefer.
    container:
      image: debian:12
      options: --init
    outputs:
      sdk: ${{ steps.sdk.outputs.dotnet-version }}
    steps:
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends binutils ca-certificates curl gcc gcc-aarch64-linux-gnu git libc6-dev \
            libc6-dev-arm64-cross libicu72 openssl procps python3 zip zlib1g-dev
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          # release.sh compares its version with the tags.
          fetch-depth: 0
      - id: sdk
        uses: actions/setup-dotnet@v6
        with:
          dotnet-version: 11.0.x
      # An older tag must meet today's demand on the runtime too.
      - run: cp .ci/packaging/runtime "$RUNNER_TEMP"
      - run: git checkout --detach "refs/tags/$TAG"
      - run: ./release.sh "${TAG#v}"
      - name: Refuse a vulnerable runtime, and test our uses of its private members
        run: |
          "$RUNNER_TEMP/runtime" "artifacts/release/quorate-${TAG#v}.cdx.json"
      - name: Test the executables that are published
        run: |
          tar -xzf "artifacts/release/quorate-${TAG#v}-linux-x64.tar.gz" -C artifacts
          .ci/smoke "artifacts/quorate-${TAG#v}-linux-x64"
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: artifacts/release
          if-no-files-found: error
          retention-days: 7

  # .ci/run upgrades a build only to itself. This job compares the executables that are published with the previous release.
  previous-release:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The scripts need root on Debian 12, and make namespaces and mounts.
    container:
      image: debian:12
      options: --privileged --init
      # An overlay mount needs a file system below it that is no overlay.
      volumes: [/tmp]
    steps:
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates curl gcc git iproute2 libc6-dev libicu72 openssl procps \
            python3 zlib1g-dev
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          # The scripts build the previous release.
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
      - run: git checkout --detach "refs/tags/$TAG"
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: artifacts/release
      - run: tar -xzf "artifacts/release/quorate-${TAG#v}-linux-x64.tar.gz" -C artifacts
      # Tags that are older than this job lack its scripts.
      - name: Upgrade from the previous release, and roll back
        if: hashFiles('.ci/previous-manual') != ''
        run: .ci/upgrade --current "artifacts/quorate-${TAG#v}-linux-x64"
      - name: Follow the manual of the previous release
        if: hashFiles('.ci/previous-manual') != ''
        run: .ci/previous-manual "artifacts/quorate-${TAG#v}-linux-x64"

  # A job of its own, so that no package that the build runs can write to the repository.
  publish:
    needs: [build, previous-release]
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - name: Adapt the files to GitHub, which has no folders in a release and replaces "~" in names
        run: |
          sha256sum --quiet --check SHA256SUMS
          tar --remove-files --owner=0 --group=0 -czf "quorate-${TAG#v}-packages.tar.gz" packages
          shopt -s nullglob
          for file in *~*; do mv "$file" "${file/\~/.}"; done
          sha256sum quorate* > SHA256SUMS
      - env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
          SDK: ${{ needs.build.outputs.sdk }}
        run: |
          changelog=$GITHUB_SERVER_URL/$GH_REPO/blob/${{ github.event.repository.default_branch }}/CHANGELOG.md
          options=(--verify-tag --title "Quorate ${TAG#v}")
          [[ $TAG != *-* ]] || options+=(--prerelease)
          gh release create "$TAG" ./* "${options[@]}" \
            --notes "Read the [changelog]($changelog) before you upgrade. Built with the .NET SDK $SDK."
