# A deposed leader returns while clients still wait for its entries.
env: sim
bug: answer-by-index
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition]}
- {away: [partition], burst: 1}
- {away: [partition], writes: 2, read_last: true}
