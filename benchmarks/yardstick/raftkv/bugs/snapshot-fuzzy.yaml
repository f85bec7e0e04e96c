# Nodes restart from a snapshot that was written under load.
env: sim
bug: snapshot-fuzzy
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
system_options: {snapshot-entries: 20}
seed: 1
moves:
- {writes: 70}
- {away: [partition], restart: kill, read_last: true}
- {away: [partition], restart: kill, read_last: true}
- {restart: kill, pivot: leader, read_last: true}
