# A leader that is cut off gets a write.
env: sim
bug: early-ack
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], burst: 1, read_last: true}
- {away: [partition], burst: 1, read_last: true}
