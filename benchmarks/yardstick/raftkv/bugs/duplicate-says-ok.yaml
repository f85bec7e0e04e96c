# The leader fails before it answers, and the clients repeat operations that were refused.
env: sim
bug: duplicate-says-ok
no_invariants: true
nodes: 3
workload: mixed
concurrency: 9
follow_leader: true
time_limit: 300
regression: true
workload_options: {sessions: true, threads_per_key: 9}
seed: 4
moves:
- {away: [partition], pivot: leader, swap: false, writes: 20, until_sent: 11}
- {away: [partition], pivot: leader, swap: false, restart: kill, read_last: true}
- {away: [partition], pivot: leader, swap: false, writes: 20, until_sent: 11}
- {away: [partition], pivot: leader, swap: false, restart: kill, read_last: true}
- {away: [partition], pivot: leader, swap: false, writes: 20, until_sent: 11}
- {away: [partition], pivot: leader, swap: false, restart: kill, read_last: true}
