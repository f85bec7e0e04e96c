# The leader fails before it answers, and the clients repeat their writes.
env: sim
bug: execute-again
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
workload_options: {sessions: true}
seed: 1
moves:
- {away: [partition], pivot: leader, swap: false, writes: 20, until_sent: 11}
- {away: [partition], pivot: leader, swap: false, restart: kill, read_last: true}
- {read_last: true}
