# The leader is cut off, and its clock is set back.
env: sim
bug: lease-wall-clock
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
workload_options: {consistency: lease}
seed: 1
moves:
- {away: [partition]}
- {away: [partition], under: [{kind: clock, target: leader, options: {modes: [jump], jump_ms: [-60000]}}], read_last: true}
