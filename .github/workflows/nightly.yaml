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
          path: |
            runs/suites/*/*Z-*/summary.json
            runs/suites/*/owed.json
          key: nights-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: nights-
      # Summary and annotations come once, from the job that merges.
      - run: >-
          env -u GITHUB_ACTIONS -u GITHUB_STEP_SUMMARY
          .venv/bin/labrys suite suites/nightly.yaml --seed "$SEED" --shard "$SHARD"
          --time-budget 75m --confirm 2
      - name: Pack the runs, because the upload rejects some file names and follows links
        if: always()
        run: tar --ignore-failed-read -czf runs.tar.gz runs
      - name: Keep the shard
        if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: shard-${{ matrix.shard }}
          overwrite: true
          retention-days: 3
          path: runs.tar.gz

  merge:
    name: the night
    needs: suite
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make .venv/stamp
      - name: Earlier nights, to tell new bugs from old ones
        uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: |
            runs/suites/*/*Z-*/summary.json
            runs/suites/*/owed.json
          key: nights-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: nights-
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: shard-*
          path: shards
      - name: Unpack the shards
        run: find shards -name runs.tar.gz -execdir tar -xzf runs.tar.gz ';'
      - run: .venv/bin/labrys suite suites/nightly.yaml --seed "$SEED" --merge shards --shrink 30m
      - name: Keep this night for the next
        if: always()
        uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: |
            runs/suites/*/*Z-*/summary.json
            runs/suites/*/owed.json
          key: nights-${{ github.run_id }}-${{ github.run_attempt }}
      - name: Pack the runs, because the upload rejects some file names and follows links
        if: always()
        run: tar --ignore-failed-read -czf runs.tar.gz runs
      - name: Keep runs, reports and junit.xml
        if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: runs-${{ github.run_attempt }}
          path: runs.tar.gz

  tests:
    name: make nightly, shard ${{ matrix.shard }}
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, examples, lowest]
    env:
      SHARD: ${{ matrix.shard }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Prerequisites of the README, and network namespaces
        run: |
          sudo apt-get update
          sudo apt-get install --yes python3-venv make iptables iproute2 gcc libc6-dev busybox
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: make tools
      - run: make nightly SHARD="$SHARD"

  guest:
    name: make guest
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Prerequisites of the virtual machine
        run: |
          sudo apt-get update
          sudo apt-get install --yes python3-venv make gcc libc6-dev mmdebstrap debian-archive-keyring
      - run: sudo make guest

  restricted:
    name: make test and make integration without user namespaces, shard ${{ matrix.shard }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6]
    env:
      SHARD: ${{ matrix.shard }}
      LABRYS_TESTS_WITHOUT: netns,simulator,native,simulated-containers
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Prerequisites of the README, and Ubuntu's default for user namespaces
        run: |
          sudo apt-get update
          sudo apt-get install --yes python3-venv make iptables iproute2 gcc libc6-dev
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=1
      - if: matrix.shard == 1
        run: make test
      - run: make tools
      - run: make integration SHARD="$SHARD"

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
      - name: Pack the runs, because the upload rejects some file names and follows links
        if: always()
        run: tar --ignore-failed-read -czf runs.tar.gz runs
      - name: Keep reports
        if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: hunts
          path: runs.tar.gz
