# A node catches up with more entries than it applies at once.
env: sim
bug: skip-the-rest
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
system_options: {apply-entries: 1}
seed: 1
moves:
- {away: [partition], writes: 20}
- {away: [partition], read_last: true}
- {away: [partition], read_last: true}
