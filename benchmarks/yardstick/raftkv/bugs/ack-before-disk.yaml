# A follower with a slow disk loses power after a write.
env: sim
bug: ack-before-disk
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], under: [{kind: disk, options: {modes: [slow], slow_ms: [100]}}]}
- {away: [partition], pivot: recovered, restart: lose, read_last: true}
