# Many clients compare and set one key, without any fault.
env: sim
bug: cas-at-propose
no_invariants: true
nodes: 3
workload: register
concurrency: 30
workload_options: {threads_per_key: 30}
rate: 400
time_limit: 2
seed: 3
