# The replay of the log brings back entries that a later leader had cut off, and the node votes by
# their old term.
# Source: https://github.com/etcd-io/etcd/issues/22442
env: sim
nodes: 3
workload: register
time_limit: 10
concurrency: 24
seed: 1
regression: true
fault_plan:
# n1 leads from 1.5 s: its election timeout ends in a pause, while the others are down.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
# n1 takes writes that are never committed, and returns.
- {at_s: 1.7, hold_s: 1.7, kind: partition, plan: {shape: isolate-one, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
# n3 misses a write. After a restart n1 votes for it nevertheless.
- {at_s: 5.4, hold_s: 1.9, kind: kill, options: {targets: [[n3]]}}
- {at_s: 7.1, hold_s: 0.2, kind: power, options: {targets: [[n1]]}}
- {at_s: 7.2, hold_s: 2.7, kind: partition, plan: {shape: isolate-one, grudge: {n2: [n1, n3], n1: [n2], n3: [n2]}}}
operations:
- {at_s: 1.8, worker: 0, f: write, key: k1, value: 10}
- {at_s: 1.8, worker: 3, f: write, key: k1, value: 11}
- {at_s: 1.8, worker: 6, f: write, key: k1, value: 12}
- {at_s: 1.8, worker: 9, f: write, key: k1, value: 13}
- {at_s: 1.8, worker: 12, f: write, key: k1, value: 14}
- {at_s: 1.8, worker: 15, f: write, key: k1, value: 15}
- {at_s: 1.8, worker: 18, f: write, key: k1, value: 16}
- {at_s: 1.8, worker: 21, f: write, key: k1, value: 17}
- {at_s: 7, worker: 0, f: write, key: k0, value: 1}
- {at_s: 7, worker: 1, f: write, key: k0, value: 2}
- {at_s: 9.7, worker: 2, f: read, key: k0}
