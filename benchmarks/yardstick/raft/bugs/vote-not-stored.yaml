# A node stores its term but not its vote, so after a restart it votes again in the same term.
# Source: https://github.com/stateIs0/lu-raft-kv/issues/33
env: sim
nodes: 3
workload: register
time_limit: 8
concurrency: 3
seed: 1
regression: true
fault_plan:
# n1 is elected by n3, which dies before n1's first entry arrives.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1.7, kind: power, options: {targets: [[n2]]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
- {at_s: 1.48, hold_s: 0.42, kind: delay, options: {targets: [[n3]], delay_ms: [100], jitter: 0}}
- {at_s: 1.85, hold_s: 1.15, kind: kill, options: {targets: [[n3]]}}
# n2 wins the same term, and writes something else at the same index.
- {at_s: 1.85, hold_s: 1.85, kind: partition, plan: {shape: isolate-one, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
- {at_s: 2.2, hold_s: 1.1, kind: pause, options: {targets: [[n2]]}}
# n1 leads again, without a restart.
- {at_s: 6, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 6.15, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
operations:
- {at_s: 1.9, worker: 0, f: write, key: k1, value: 1}
- {at_s: 3.5, worker: 1, f: write, key: k0, value: 2}
- {at_s: 5.9, worker: 0, f: read, key: k0}
- {at_s: 7.6, worker: 0, f: read, key: k0}
