# A node applies writes by a clock that is ahead, and then has to serve them.
env: sim
bug: local-expiry
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
workload_options: {sessions: true}
seed: 1
moves:
- {away: [partition], under: [{kind: clock, options: {modes: [jump], jump_ms: [60000]}}], writes: 8}
- {away: [partition], pivot: recovered, read_last: true}
- {away: [partition], read_last: true}
