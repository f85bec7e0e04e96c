# Responses grow too long to be forwarded, without any fault.
env: sim
bug: too-long-means-failed
no_invariants: true
nodes: 3
workload: list-append
concurrency: 9
system_options: {forward-bytes: 100}
rate: 400
time_limit: 2
seed: 1
