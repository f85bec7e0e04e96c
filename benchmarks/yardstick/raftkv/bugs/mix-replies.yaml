# Followers forward reads and writes at once, without any fault.
env: sim
bug: mix-replies
no_invariants: true
nodes: 3
workload: list-append
concurrency: 30
rate: 1000
time_limit: 1
system_options: {waiting-requests: 3}
seed: 1
