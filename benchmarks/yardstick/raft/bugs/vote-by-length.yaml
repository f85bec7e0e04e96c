# A voter compares only the lengths of the logs, not the terms of their last entries.
# Source: https://github.com/sile/noraft/pull/22
env: sim
nodes: 3
workload: register
time_limit: 7
concurrency: 12
seed: 1
regression: true
fault_plan:
# n1 leads from 1.5 s: its election timeout ends in a pause, while the others are down.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
# n1 gets the longest log, and is the first candidate when it returns.
- {at_s: 1.7, hold_s: 3.5, kind: partition, plan: {shape: isolate-one, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
- {at_s: 5, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 5.15, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
operations:
- {at_s: 1.8, worker: 0, f: write, key: k1, value: 10}
- {at_s: 1.8, worker: 3, f: write, key: k1, value: 11}
- {at_s: 1.8, worker: 6, f: write, key: k1, value: 12}
- {at_s: 1.8, worker: 9, f: write, key: k1, value: 13}
- {at_s: 3.6, worker: 1, f: write, key: k0, value: 1}
- {at_s: 3.6, worker: 2, f: write, key: k0, value: 2}
- {at_s: 6.6, worker: 0, f: read, key: k0}
