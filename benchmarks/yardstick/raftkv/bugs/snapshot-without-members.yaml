# Removed nodes are cut off together with a member that restarts from a snapshot.
env: sim
bug: snapshot-without-members
no_invariants: true
nodes: 5
workload: append
concurrency: 30
follow_leader: true
time_limit: 300
regression: true
system_options: {snapshot-entries: 20}
seed: 6
moves:
- {under: [{kind: membership, target: followers, options: {modes: [remove]}}], writes: 70}
- {away: [partition], under: [{kind: membership, target: followers, options: {modes: [remove]}}], restart: kill, burst: 1}
- {away: [partition], pivot: newcomer, under: [{kind: membership, target: followers, options: {modes: [remove]}}], write_away: true, read_last: true}
- {away: [partition], burst: 2, read_last: true}
- {read_last: true}
