name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: nightly
  cancel-in-progress: false

env:
  # All seeds of a night come from this one; the same commands with it are the same night.
  SEED: ${{ github.run_number }}

jobs:
  suite:
    name: suite in Docker, ${{ matrix.shard }} of 2
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2]
    env:
      SHARD: ${{ matrix.shard }}/2
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make .venv/stamp
      - run: .venv/bin/labrys doctor
      - name: What the last night left over
        uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: runs/suites/nightly/owed.json
          key: owed-${{ matrix.shard }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: owed-${{ matrix.shard }}-
      - run: >-
          .venv/bin/labrys suite suites/nightly.yaml --seed "$SEED" --shard "$SHARD"
          --time-budget 75m --confirm 2
      - name: What this night leaves over
        if: always()
        uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: runs/suites/nightly/owed.json
          key: owed-${{ matrix.shard }}-${{ github.run_id }}-${{ github.run_attempt }}
      - name: Keep reports
        if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: suite-${{ matrix.shard }}
          # Not what the links lead to once more.
          path: |
            runs/
            !runs/**/latest/**

  tests:
    name: make nightly
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make nightly

  hunt:
    name: hunts on the simulation
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make .venv/stamp
      - run: .venv/bin/labrys hunt --seed "${SEED}00000" --seeds 2000 --findings 3
      - if: always()
        run: >-
          .venv/bin/labrys hunt --no-swarm --faults partition,kill,pause
          --seed "${SEED}00000" --seeds 1000 --findings 3
      - name: Keep reports
        if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: hunts
          # Not what the links lead to once more.
          path: |
            runs/
            !runs/**/latest/**
