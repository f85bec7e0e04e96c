# A follower passes a write on to a leader that has just been cut off.
env: sim
bug: ack-on-forward
no_invariants: true
nodes: 3
workload: read-write
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 2
moves:
- {pivot: leader}
- {away: [partition], read_last: true}
- {away: [partition], read_last: true}
- {away: [partition], read_last: true}
