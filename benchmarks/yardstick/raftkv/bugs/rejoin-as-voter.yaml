# The only node of the new majority that has a write loses its data.
env: sim
bug: rejoin-as-voter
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
- {away: [partition], under: [{kind: corrupt, options: {damages: [lose-data]}}], read_last: true}
- {away: [partition], pivot: recovered, read_last: true}
