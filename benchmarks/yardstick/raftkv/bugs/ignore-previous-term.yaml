# A deposed leader returns with entries that have to be dropped.
env: sim
bug: ignore-previous-term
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
- {away: [partition], burst: 8}
- {away: [partition], pivot: follower, read_last: true}
- {away: [partition], pivot: newcomer, read_last: true}
