# A snapshot gets its name without a flush of its content, so a power failure leaves an empty one
# and the node cannot start.
# Source: https://github.com/sofastack/sofa-jraft/issues/480
env: sim
nodes: 3
workload: append
time_limit: 2.5
concurrency: 30
seed: 1
rate: 300
fault_plan:
- {at_s: 2, hold_s: 0.1, kind: power, options: {targets: [[n1]], unsynced: [lose]}}
