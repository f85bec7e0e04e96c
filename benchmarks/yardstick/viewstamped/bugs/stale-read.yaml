# A primary answers reads from its own state, without asking whether it still is the primary.
# Source: https://github.com/etcd-io/etcd/issues/741
#
# n1 is cut off, and is asked after n2 has taken a write in view 1.
env: sim
nodes: 3
workload: append
concurrency: 3
time_limit: 5.5
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.2, hold_s: 4.8, kind: partition, plan: {shape: halves, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.1, worker: 0, f: append, key: k0, value: 1}
- {at_s: 4.5, worker: 1, f: append, key: k0, value: 2}
- {at_s: 4.8, worker: 0, f: read, key: k0}
