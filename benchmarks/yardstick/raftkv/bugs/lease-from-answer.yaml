# A leader that hears its followers late is deposed while their last answers are under way.
env: sim
bug: lease-from-answer
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
workload_options: {consistency: lease, threads_per_key: 9}
seed: 1
moves:
- {pivot: leader, under: [{kind: delay, target: leader, options: {delay_ms: [260]}}]}
- {away: [partition], cut: one-way, under: [{kind: delay, target: leader, options: {delay_ms: [260]}}], read_last: true}
