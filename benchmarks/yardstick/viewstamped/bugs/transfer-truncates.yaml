# A replica that hears of a later view cuts its log back to its commit number and joins that view,
# before it has received the view's log.
# Source: https://jack-vanlightly.com/analyses/2022/12/28/paper-vr-revisited-state-transfer-part-3
#
# n2 starts view 1, but n3 fails before it learns that. n1 restarts and hears of the view, and n2 is
# cut off before n1 gets its log. n1 and n3 form view 2.
env: sim
nodes: 3
workload: append
concurrency: 3
time_limit: 15
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.5, hold_s: 6, kind: kill, options: {targets: [[n1]]}}
- {at_s: 1, hold_s: 9.5, kind: disk, options: {targets: [[n1, n2]], modes: [slow], slow_ms: [300]}}
- {at_s: 5.3, hold_s: 3.9, kind: power, options: {targets: [[n3]], unsynced: [lose]}}
- {at_s: 9, hold_s: 5.8, kind: partition, plan: {shape: halves, grudge: {n2: [n1, n3], n1: [n2], n3: [n2]}}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.3, worker: 0, f: append, key: k0, value: 1}
