# A node with a slow disk votes, loses power, and is asked again.
env: sim
bug: vote-before-disk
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
- {away: [partition, kill], under: [{kind: disk, target: newcomer, options: {modes: [slow], slow_ms: [500]}}], until_sent: 1, linger: 3}
- {away: [partition], restart: lose, burst: 1, read_last: true}
- {away: [partition], read_last: true}
- {away: [partition], pivot: newcomer, read_last: true}
