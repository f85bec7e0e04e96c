# A paused leader is asked for a read after another has taken a write.
env: sim
bug: lease-across-pause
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
- {pivot: leader}
- {away: [partition, pause], read_last: true}
- {away: [partition], swap: false}
