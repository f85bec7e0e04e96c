# The primary counts acknowledgements, not their senders, so one backup can make a quorum of five.
# Source: https://github.com/ktoso/akka-raft/issues/45
#
# n1 commits with n5 alone, and the other three form the next view.
env: sim
nodes: 5
workload: append
concurrency: 5
time_limit: 5
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.2, hold_s: 4.3, kind: partition, plan: {shape: halves, grudge: {n1: [n2, n3, n4], n5: [n2, n3, n4], n2: [n1, n5], n3: [n1, n5], n4: [n1, n5]}}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.1, worker: 0, f: append, key: k0, value: 1}
- {at_s: 0.5, worker: 0, f: append, key: k0, value: 2}
