# A firewall forgets both connections of n3, which the node must notice and replace.
nodes: 3
workload: append
rate: 10
concurrency: 3
time_limit: 10
seed: 1
fault_plan:
- {at_s: 1, hold_s: 0.2, kind: silence, options: {targets: [[n3]]}}
- {at_s: 1.5, hold_s: 0.2, kind: silence, options: {targets: [[n3]]}}
