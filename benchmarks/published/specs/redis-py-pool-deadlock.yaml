# Redis is down while the pool opens connections.
workload: read-write
rate: 30
time_limit: 5
seed: 1
fault_plan:
- {at_s: 0.5, hold_s: 3, kind: kill, options: {targets: [redis]}}
