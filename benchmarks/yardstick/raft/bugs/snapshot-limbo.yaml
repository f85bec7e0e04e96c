# A leader never sends a snapshot again, so a follower that dies while it receives one stays behind.
# Source: https://github.com/dgraph-io/dgraph/pull/2707
env: sim
nodes: 3
workload: append
time_limit: 4
concurrency: 30
seed: 1
rate: 300
fault_plan:
# n3 falls behind a snapshot, and is killed again before it has written that.
- {at_s: 0, hold_s: 3, kind: kill, options: {targets: [[n3]]}}
- {at_s: 2.95, hold_s: 0.35, kind: partition, plan: {shape: isolate-one, grudge: {n3: [n1, n2], n1: [n3], n2: [n3]}}}
- {at_s: 3.29, hold_s: 0.31, kind: disk, options: {targets: [[n3]], modes: [hang]}}
- {at_s: 3.55, hold_s: 0.05, kind: kill, options: {targets: [[n3]]}}
