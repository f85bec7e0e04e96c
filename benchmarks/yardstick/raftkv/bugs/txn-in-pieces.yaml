# Transactions overlap, without any fault.
env: sim
bug: txn-in-pieces
no_invariants: true
nodes: 3
workload: list-append
concurrency: 9
rate: 400
time_limit: 2
seed: 1
