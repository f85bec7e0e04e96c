# A leader with a slow disk loses power after a write.
env: sim
bug: own-copy-at-once
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], pivot: leader, under: [{kind: disk, options: {modes: [slow], slow_ms: [100]}}]}
- {away: [partition], pivot: recovered, restart: lose, read_last: true}
