name: pull request

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: pull-request-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    name: make check and the manual
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Prerequisites of the README
        run: |
          sudo apt-get update
          sudo apt-get install --yes python3-venv make gcc libc6-dev
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: make check docs

  integration:
    name: make integration, shard ${{ matrix.shard }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6]
    env:
      SHARD: ${{ matrix.shard }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Prerequisites of the README
        run: |
          sudo apt-get update
          sudo apt-get install --yes python3-venv make iptables iproute2 gcc libc6-dev
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: make tools
      - run: make integration SHARD="$SHARD"

  readme:
    name: commands of the README and make test, Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        # The oldest and the newest; the other jobs have one in between.
        python: ["3.11", "3.15"]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # The commands clone this checkout.
      - uses: actions/setup-python@83679a892e2d95755f2dac6acb0bfd1e9ac5d548 # v6.1.0
        with:
          python-version: ${{ matrix.python }}
      - name: Prerequisites of the README
        run: |
          sudo apt-get update
          sudo apt-get install --yes make iptables iproute2 gcc libc6-dev
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: python3 .ci/readme.py

  oldest:
    name: make test, the oldest packages that pyproject.toml allows
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: python3 -m venv .venv
      # The test client of an old Starlette needs httpx.
      - run: >-
          pipx run uv pip install --python .venv/bin/python --resolution lowest-direct
          --editable '.[dev]' 'httpx>=0.27'
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: touch .venv/test-stamp
      - run: make test

  suite:
    name: short suite, simulated
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make .venv/stamp
      - run: .venv/bin/labrys suite suites/pull-request.yaml --keep failed
      - name: Pack the runs, because the upload rejects some file names and follows links
        if: always()
        run: tar --ignore-failed-read -czf runs.tar.gz runs
      - name: Keep reports
        if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: suite
          path: runs.tar.gz
