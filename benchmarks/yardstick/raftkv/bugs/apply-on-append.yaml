# A follower gets an entry that a majority never has.
env: sim
bug: apply-on-append
no_invariants: true
nodes: 5
workload: append
concurrency: 30
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], pivot: leader}
- {away: [partition], pivot: leader, swap: false, until_sent: 1}
- {away: [partition], burst: 8}
- {away: [partition], pivot: follower, read_last: true}
- {away: [partition], pivot: newcomer, read_last: true}
