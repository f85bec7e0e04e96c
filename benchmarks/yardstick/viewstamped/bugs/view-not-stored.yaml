# A replica forgets in a restart that it has joined a view change, and follows the old primary
# again.
# Source: https://drops.dagstuhl.de/entities/document/10.4230/LIPIcs.DISC.2017.36
#
# n3 sends its log to n2 and restarts before view 1 begins. It then helps n1 to commit in view 0.
env: sim
nodes: 3
workload: append
concurrency: 3
time_limit: 10
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.2, hold_s: 6.8, kind: partition, plan: {shape: halves, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
- {at_s: 2, hold_s: 4, kind: disk, options: {targets: [[n2]], modes: [slow], slow_ms: [400]}}
- {at_s: 4.8, hold_s: 2.4, kind: kill, options: {targets: [[n3]]}}
- {at_s: 7, hold_s: 2.5, kind: partition, plan: {shape: halves, grudge: {n2: [n1, n3], n1: [n2], n3: [n2]}}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 9, worker: 0, f: append, key: k0, value: 1}
