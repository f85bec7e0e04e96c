# A backup acknowledges an entry before it has flushed it.
# Source: https://github.com/apache/zookeeper/pull/1993
#
# n2 loses power in the flush of an entry that n3 lacks. These two form the next view.
env: sim
nodes: 3
workload: append
concurrency: 3
time_limit: 7
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.15, hold_s: 1.85, kind: kill, options: {targets: [[n3]]}}
- {at_s: 0.2, hold_s: 1.7, kind: disk, options: {targets: [[n2]], modes: [slow], slow_ms: [500]}}
- {at_s: 1.7, hold_s: 4.8, kind: partition, plan: {shape: halves, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
- {at_s: 1.75, hold_s: 0.25, kind: power, options: {targets: [[n2]], unsynced: [lose]}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.5, worker: 0, f: append, key: k0, value: 1}
