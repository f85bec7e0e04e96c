# The only node of the new majority that has a write loses power.
env: sim
bug: skip-fsync
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 4
moves:
- {away: [partition], restart: kill}
- {away: [partition], swap: false, writes: 2}
- {away: [partition], restart: lose, read_last: true}
