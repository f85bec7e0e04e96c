# A leader leaves before its followers know of a commit, and the next one gets a read first.
env: sim
bug: read-before-own-commit
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 3
moves:
- {away: [partition]}
- {away: [partition], under: [{kind: disk, target: all, options: {modes: [slow], slow_ms: [100]}}], read_first: true}
- {away: [partition], under: [{kind: disk, target: all, options: {modes: [slow], slow_ms: [100]}}], read_first: true}
- {away: [partition], under: [{kind: disk, target: all, options: {modes: [slow], slow_ms: [100]}}], read_first: true}
- {away: [partition], under: [{kind: disk, target: all, options: {modes: [slow], slow_ms: [100]}}], read_first: true}
