# A leader sends an entry while it writes it. When the write fails it takes the entry back and stays
# leader, so the next entry gets the same index and term, and the followers keep the first.
# Source: https://github.com/canonical/raft/issues/320
env: sim
nodes: 3
workload: register
time_limit: 5
concurrency: 3
seed: 1
op_timeout: 0.2
regression: true
fault_plan:
# n1 leads from 1.5 s: its election timeout ends in a pause, while the others are down.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
- {at_s: 1.7, hold_s: 0.2, kind: disk, options: {targets: [[n1]], modes: [error], operations: [write]}}
# Another node takes over.
- {at_s: 2.5, hold_s: 2, kind: kill, options: {targets: [[n1]]}}
operations:
- {at_s: 1.8, worker: 0, f: write, key: k1, value: 10}
- {at_s: 2.2, worker: 0, f: write, key: k0, value: 1}
