# Two candidates that cannot reach each other ask a node that hears them late.
env: sim
bug: vote-twice
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
seed: 3
moves:
- {pivot: leader}
- {away: [partition], pivot: leader, restart: kill, cut: bridge, under: [{kind: delay, options: {delay_ms: [200]}}], write_away: true, read_last: true}
- {away: [partition], read_last: true}
