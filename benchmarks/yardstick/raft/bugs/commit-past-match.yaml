# A follower takes the leader's commit index also for entries that it has not compared with the
# leader's, and applies what an old leader left in its log.
# Source: https://github.com/atomix/copycat/issues/265
env: sim
nodes: 3
workload: register
time_limit: 8
concurrency: 9
seed: 1
regression: true
fault_plan:
# n1 leads from 1.5 s: its election timeout ends in a pause, while the others are down.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
# n1 takes writes that are never committed, and returns.
- {at_s: 1.7, hold_s: 1.9, kind: partition, plan: {shape: isolate-one, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
# n1 leads again, without a restart.
- {at_s: 6, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 6.15, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
operations:
- {at_s: 1.8, worker: 0, f: write, key: k1, value: 10}
- {at_s: 1.8, worker: 3, f: write, key: k1, value: 11}
- {at_s: 1.8, worker: 6, f: write, key: k1, value: 12}
- {at_s: 3.4, worker: 1, f: write, key: k0, value: 1}
- {at_s: 3.4, worker: 2, f: write, key: k0, value: 2}
- {at_s: 5.9, worker: 0, f: read, key: k0}
- {at_s: 7.6, worker: 0, f: read, key: k0}
