# Runs what takes too long for each change: random stories with new seeds, and the soak.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  stories:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      # Each run takes the next seeds. A repeated run keeps its seeds.
      - run: make sim SEEDS=$((GITHUB_RUN_NUMBER * 2000 + 10000))..$((GITHUB_RUN_NUMBER * 2000 + 12000))
      - run: make fuzz FUZZ_SEED="$GITHUB_RUN_NUMBER"

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: rust:1-trixie
      # ci.yml explains these settings.
      options: --privileged --init --cgroupns=host
      volumes:
        - /dev:/dev
        - /mnt/tmp:/tmp
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: |
          chmod 1777 /tmp
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup toolchain install
      - run: make soak
