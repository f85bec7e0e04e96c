# A paused leader gets a read, and wakes up with answers to its earlier heartbeats.
env: sim
bug: count-older-rounds
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
workload_options: {threads_per_key: 9}
seed: 1
moves:
- {pivot: leader}
- {away: [partition, pause], read_last: true}
- {away: [partition], swap: false, wait_s: 0.2}
