# The only node of the new majority that has a write restarts.
env: sim
bug: lose-tail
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
- {away: [partition], restart: kill, read_last: true}
