# Entries count for a majority when they are written; the flush follows in the background.
# Source: https://github.com/deventlab/d-engine/pull/447
env: sim
nodes: 3
workload: register
time_limit: 1
concurrency: 3
seed: 1
regression: true
fault_plan:
- {at_s: 0.508, hold_s: 0.092, kind: power, options: {targets: [all], unsynced: [lose]}}
operations:
- {at_s: 0.5, worker: 0, f: write, key: k0, value: 1}
- {at_s: 0.5, worker: 1, f: write, key: k0, value: 2}
- {at_s: 0.5, worker: 2, f: write, key: k0, value: 3}
