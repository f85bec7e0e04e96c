# A node that has missed a write competes with the one that has it.
env: sim
bug: any-log-wins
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
- {away: [partition], read_last: true}
- {away: [partition], read_last: true}
