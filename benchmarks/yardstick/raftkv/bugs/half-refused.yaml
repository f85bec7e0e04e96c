# Transactions are refused halfway, without any fault.
env: sim
bug: half-refused
no_invariants: true
nodes: 3
workload: mixed
concurrency: 9
rate: 400
time_limit: 2
seed: 1
