# A paused node passes a write on long after its client has repeated it.
env: sim
bug: execute-forgotten
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
workload_options: {sessions: true}
system_options: {session-answers: 1}
seed: 1
moves:
- {away: [pause], pivot: leader, swap: false, write_away: true}
- {writes: 20, read_last: true}
- {away: [pause], pivot: leader, swap: false, write_away: true}
- {writes: 20, read_last: true}
