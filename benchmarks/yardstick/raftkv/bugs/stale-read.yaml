# A node that is cut off is asked for a read.
env: sim
bug: stale-read
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], read_last: true}
