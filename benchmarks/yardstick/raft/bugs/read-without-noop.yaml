# A new leader commits no entry of its own, and answers reads before it knows what is committed.
# Source: https://github.com/RedisLabs/redisraft/pull/22
env: sim
nodes: 3
workload: register
time_limit: 1
concurrency: 3
seed: 1
regression: true
fault_plan:
- {at_s: 0.6, hold_s: 0.1, kind: kill, options: {targets: [all]}}
operations:
- {at_s: 0.5, worker: 0, f: write, key: k0, value: 1}
- {at_s: 0.5, worker: 1, f: write, key: k0, value: 2}
- {at_s: 0.5, worker: 2, f: write, key: k0, value: 3}
