# The backend pauses while more clients wait than the pool has connections.
workload: read-write
concurrency: 40
rate: 60
time_limit: 6
seed: 1
fault_plan:
- {at_s: 0.5, hold_s: 4, kind: pause, options: {targets: [backend]}}
