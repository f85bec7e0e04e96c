# A node votes, restarts, and is asked again.
env: sim
bug: forget-vote
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition]}
- {away: [partition, kill], until_heard: 1}
- {away: [partition], restart: kill, burst: 1, read_last: true}
- {away: [partition], read_last: true}
- {away: [partition], pivot: newcomer, read_last: true}
