# The leader's disk fills up while its followers take its entries.
env: sim
bug: full-means-failed
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {pivot: leader, under: [{kind: disk, target: leader, options: {modes: [full]}}], writes: 140}
- {away: [partition], read_last: true}
