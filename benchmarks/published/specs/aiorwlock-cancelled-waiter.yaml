# The service pauses while requests wait for the lock, so they time out and are cancelled.
workload: append
concurrency: 16
rate: 1000
time_limit: 3
seed: 1
fault_plan:
- {at_s: 0.3, hold_s: 1.5, kind: pause, options: {at: [time]}}
