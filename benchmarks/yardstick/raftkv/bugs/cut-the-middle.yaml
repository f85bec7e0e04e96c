# The log of the only node that can tell of the last writes is damaged.
env: sim
bug: cut-the-middle
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], pivot: leader, writes: 20}
- {away: [partition], under: [{kind: corrupt, options: {damages: [flip], files: [log]}}], read_last: true}
- {away: [partition], pivot: recovered, read_last: true}
