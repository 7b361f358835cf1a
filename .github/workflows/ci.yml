# Checks each change. release.yml runs the same jobs for a tag.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

# A push to a pull request ends the run of the previous push.
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: make

  acceptance:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        debian: [bookworm, trixie]
    container:
      image: rust:1-${{ matrix.debian }}
      # The labs make namespaces, cgroups and loop devices, and keep their storage in /tmp, which can't be an overlay.
      options: --privileged --init --cgroupns=host
      volumes:
        - /dev:/dev
        - /mnt/tmp:/tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # acceptance/prerequisites takes OpenTofu and some servers from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: |
          chmod 1777 /tmp
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup toolchain install
      - run: .ci/run
      # Flaky scenarios leave logs too.
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: scenario-logs-${{ matrix.debian }}
          path: target/scenario-logs
          if-no-files-found: ignore
