# Runs what takes too long for each change: random stories with new seeds, more generated cases, and the soak.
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
      - run: make stories STORY_SEEDS=$((GITHUB_RUN_NUMBER * 2000))..$((GITHUB_RUN_NUMBER * 2000 + 2000))
      - run: make fuzz FUZZ_SEED="$GITHUB_RUN_NUMBER"
      - run: CONFORMANCE_CASES=256 cargo test --workspace --test conformance --quiet
      - run: PROPTEST_CASES=2000 cargo test --workspace --test seed --quiet properties

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        # The whole soak takes longer than a job may run.
        arguments:
          - --shard 1/8
          - --shard 2/8
          - --shard 3/8
          - --shard 4/8
          - --shard 5/8
          - --shard 6/8
          - --shard 7/8
          - --shard 8/8
          - chaos
        tofu: [conda-forge]
        include:
          # conda-forge may have an older series of OpenTofu than acceptance/tofu pins.
          - { arguments: smoke, tofu: pinned }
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
          # Some scenarios build the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: |
          chmod 1777 /tmp
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup toolchain install
      - if: matrix.tofu == 'pinned'
        uses: actions/setup-go@v6
        with:
          go-version-file: acceptance/tofu/go.mod
          cache: false
      - if: matrix.tofu == 'pinned'
        run: |
          go -C acceptance/tofu build -ldflags '-X github.com/opentofu/opentofu/version.dev=no' \
            -o /usr/local/bin/tofu github.com/opentofu/opentofu/cmd/tofu
          make smoke
      - if: matrix.tofu != 'pinned'
        run: make soak ARGS="${{ matrix.arguments }}"
        env:
          CHAOS_SEED: ${{ github.run_number }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: scenario-logs-${{ strategy.job-index }}
          path: target/scenario-logs
          if-no-files-found: ignore
