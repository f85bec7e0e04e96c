"""Runs a test from Python. Usage: script.py HABIT."""

import sys

import labrys

run = labrys.run_test(
    system="./db.py",
    system_options={"habit": sys.argv[1]},
    env="sim",
    nodes=1,
    faults="kill",
    fault_interval=0.5,
    time_limit=3,
    rate=30,
    concurrency=2,
    seed=1,
)
assert len(run.history) > 10
sys.exit({"valid": 0, "invalid": 10}[run.verdict])
