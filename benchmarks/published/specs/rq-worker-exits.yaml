# Redis restarts while the worker waits for a job.
rate: 10
time_limit: 6
seed: 1
fault_plan:
- {at_s: 2, hold_s: 0.5, kind: kill, options: {targets: [redis], at: [time]}}
