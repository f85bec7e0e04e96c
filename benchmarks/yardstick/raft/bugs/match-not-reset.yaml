# A node that leads for the second time still believes what it knew of its followers' logs, and so
# counts a follower for entries that it has never had.
# Source: https://github.com/atomix/copycat/issues/29
env: sim
nodes: 5
workload: register
time_limit: 10
concurrency: 25
seed: 1
op_timeout: 0.2
regression: true
fault_plan:
# n1 leads from 1.5 s: its election timeout ends in a pause, while the others are down.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n2, n3, n4, n5]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
# Only n2 gets n1's writes. n1 returns without n2, and the new leader replaces them.
- {at_s: 1.7, hold_s: 1.9, kind: partition, plan: {shape: halves, grudge: {n1: [n3, n4, n5], n2: [n3, n4, n5], n3: [n1, n2], n4: [n1, n2], n5: [n1, n2]}}}
- {at_s: 3.5, hold_s: 4, kind: power, options: {targets: [[n2]]}}
# n1 leads again, without a restart.
- {at_s: 5.5, hold_s: 1, kind: kill, options: {targets: [[n3, n4, n5]]}}
- {at_s: 5.65, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
# n1 commits with n3 alone, and the other three elect a leader.
- {at_s: 7.2, hold_s: 2.7, kind: partition, plan: {shape: halves, grudge: {n1: [n2, n4, n5], n3: [n2, n4, n5], n2: [n1, n3], n4: [n1, n3], n5: [n1, n3]}}}
operations:
- {at_s: 1.8, worker: 0, f: write, key: k1, value: 10}
- {at_s: 1.8, worker: 5, f: write, key: k1, value: 11}
- {at_s: 1.8, worker: 10, f: write, key: k1, value: 12}
- {at_s: 1.8, worker: 15, f: write, key: k1, value: 13}
- {at_s: 1.8, worker: 20, f: write, key: k1, value: 14}
- {at_s: 7.3, worker: 0, f: write, key: k0, value: 1}
