# A node stores its term but not its vote, so after a restart it votes again in the same term.
# Source: https://github.com/stateIs0/lu-raft-kv/issues/33
env: sim
nodes: 3
workload: register
time_limit: 3.5
concurrency: 3
seed: 1
regression: true
fault_plan:
# n1 is elected by n3.
- {at_s: 0, hold_s: 1.85, kind: partition, plan: {shape: bridge, grudge: {n1: [n2], n2: [n1]}}}
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
# n3 restarts after its vote, before n1's first entry arrives.
- {at_s: 1.48, hold_s: 0.42, kind: delay, options: {targets: [[n3]], delay_ms: [100], jitter: 0}}
- {at_s: 1.85, hold_s: 0.05, kind: kill, options: {targets: [[n3]]}}
- {at_s: 1.85, hold_s: 0.4, kind: partition, plan: {shape: isolate-one, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
# n2 wins the same term.
- {at_s: 0.35, hold_s: 1.85, kind: freeze, options: {targets: [[n2]]}}
- {at_s: 2.25, hold_s: 1.15, kind: partition, plan: {shape: bridge, grudge: {n1: [n2], n2: [n1]}}}
operations:
- {at_s: 2.24, worker: 1, f: write, key: k0, value: 1}
- {at_s: 2.3, worker: 0, f: read, key: k0}
