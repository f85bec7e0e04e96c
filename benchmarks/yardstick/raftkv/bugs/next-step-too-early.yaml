# The leader is cut off from the nodes that it is removing.
env: sim
bug: next-step-too-early
no_invariants: true
nodes: 5
workload: append
concurrency: 30
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {away: [partition], under: [{kind: membership, target: followers, options: {modes: [remove]}}], burst: 2, write_away: true, read_last: true}
- {away: [partition], under: [{kind: membership, target: followers, options: {modes: [remove]}}], read_last: true}
- {away: [partition], pivot: newcomer, under: [{kind: membership, target: followers, options: {modes: [remove]}}], write_away: true, read_last: true}
- {read_last: true}
