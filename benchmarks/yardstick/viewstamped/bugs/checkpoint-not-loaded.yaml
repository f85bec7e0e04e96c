# A replica stores the checkpoint that it receives and moves its commit number there, but goes on
# with the state that it had.
# Source: https://github.com/NodeDB-Lab/nodedb/issues/162
#
# n2 misses a checkpoint, receives it, and becomes the primary without another restart.
env: sim
nodes: 3
workload: append
time_limit: 7
concurrency: 3
seed: 1
stall_every: 0
rate: 100
fault_plan:
- {at_s: 0.15, hold_s: 1.85, kind: kill, options: {targets: [[n2]]}}
- {at_s: 2.6, hold_s: 4, kind: kill, options: {targets: [[n1]]}}
