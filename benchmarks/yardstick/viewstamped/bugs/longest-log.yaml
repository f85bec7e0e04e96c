# A view change takes the longest log, not that of the latest view.
# Source: https://github.com/hapostgres/pg_auto_failover/issues/726
#
# n1 is cut off and collects entries, while n2 commits one in view 1. Then n1 and a restarted n3
# form view 2.
env: sim
nodes: 3
workload: append
concurrency: 7
time_limit: 10
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.2, hold_s: 4.8, kind: partition, plan: {shape: halves, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
- {at_s: 5, hold_s: 4.5, kind: partition, plan: {shape: halves, grudge: {n2: [n1, n3], n1: [n2], n3: [n2]}}}
- {at_s: 5.1, hold_s: 0.2, kind: kill, options: {targets: [[n3]]}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.5, worker: 0, f: append, key: k0, value: 1}
- {at_s: 0.6, worker: 3, f: append, key: k0, value: 2}
- {at_s: 0.7, worker: 6, f: append, key: k0, value: 3}
- {at_s: 4.5, worker: 1, f: append, key: k0, value: 4}
