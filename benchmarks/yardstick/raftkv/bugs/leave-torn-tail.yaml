# A power failure tears a write. The node takes more writes, and restarts.
env: sim
bug: leave-torn-tail
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 1
moves:
- {pivot: leader, under: [{kind: disk, options: {modes: [slow], slow_ms: [100]}}], writes: 20}
- {away: [partition], pivot: recovered, restart: always-tear, swap: false, writes: 2}
- {away: [partition], pivot: recovered, restart: lose, read_last: true}
