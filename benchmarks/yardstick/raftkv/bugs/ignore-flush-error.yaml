# The flushes of a node fail, and it then loses power.
env: sim
bug: ignore-flush-error
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], under: [{kind: disk, options: {modes: [error], operations: [fsync]}}], writes: 2}
- {away: [partition], pivot: recovered, restart: lose, read_last: true}
