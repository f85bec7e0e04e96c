# Nodes lose power after they have taken a snapshot.
env: sim
bug: snapshot-torn
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
system_options: {snapshot-entries: 20, trailing-entries: 0, segment-kib: 2}
seed: 1
moves:
- {away: [partition], writes: 70}
- {away: [partition], restart: tear, read_last: true}
- {away: [partition], writes: 70}
- {away: [partition], restart: tear, read_last: true}
