# A replica stores that it is in the new view before it stores that view's log.
# Source: https://github.com/apache/zookeeper/pull/2028
#
# n3 misses a write, and is killed between the two files of view 1. Then n1 and n3 form view 2.
env: sim
nodes: 3
workload: append
concurrency: 3
time_limit: 10
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.2, hold_s: 5, kind: partition, plan: {shape: halves, grudge: {n1: [n3], n3: [n1]}}}
- {at_s: 1, hold_s: 4.6, kind: power, options: {targets: [[n1]], unsynced: [lose]}}
- {at_s: 2, hold_s: 3.5, kind: disk, options: {targets: [[n3]], modes: [slow], slow_ms: [300]}}
- {at_s: 5.2, hold_s: 4.6, kind: partition, plan: {shape: halves, grudge: {n2: [n1, n3], n1: [n2], n3: [n2]}}}
- {at_s: 5.25, hold_s: 0.35, kind: kill, options: {targets: [[n3]]}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.5, worker: 0, f: append, key: k0, value: 1}
