# The backend pauses while more clients wait than the pool has connections. Delays make requests
# time out together, and the load keeps the queue from ever becoming empty.
workload: read-write
concurrency: 60
rate: 100
time_limit: 16
progress_within: 4
stall_every: 100000
seed: 1
fault_plan:
- {at_s: 0.5, hold_s: 9, kind: pause, options: {targets: [backend]}}
