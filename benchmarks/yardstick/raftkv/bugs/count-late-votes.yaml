# A vote is held up, and reaches its candidate several elections later.
env: sim
bug: count-late-votes
no_invariants: true
nodes: 3
workload: append
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
workload_options: {threads_per_key: 9}
seed: 10
moves:
- {away: [partition], until_sent: 2}
- {away: [partition], pivot: leader}
- {writes: 2, read_last: true}
- {away: [partition], until_sent: 2}
- {away: [partition], pivot: leader}
- {writes: 2, read_last: true}
- {away: [partition], until_sent: 2}
- {away: [partition], pivot: leader}
- {writes: 2, read_last: true}
