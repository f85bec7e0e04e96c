# Three leaders in turn leave entries that they have not finished replicating.
env: sim
bug: commit-old-term
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], burst: 1}
- {away: [partition], burst: 1, until_heard: 1}
- {away: [partition], burst: 1, until_heard: 2}
- {away: [partition], read_last: true}
- {away: [partition], read_last: true}
