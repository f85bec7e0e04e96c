# A leader is cut off while it replicates writes.
env: sim
bug: unknown-as-failure
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], pivot: leader, swap: false, writes: 20, until_sent: 11}
- {away: [partition], read_last: true}
- {read_last: true}
