# Reads overlap with a backlog of writes, without any fault.
env: sim
bug: read-before-apply
no_invariants: true
nodes: 3
workload: append
concurrency: 30
system_options: {apply-entries: 1}
rate: 400
time_limit: 2
seed: 1
