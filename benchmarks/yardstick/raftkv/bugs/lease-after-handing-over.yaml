# The leader hands over, and hears of its successor late.
env: sim
bug: lease-after-handing-over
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
- {pivot: leader, under: [{kind: delay, target: leader, options: {delay_ms: [80]}}]}
- {under: [{kind: delay, target: leader, options: {delay_ms: [80]}}, {kind: leadership}], read_last: true}
