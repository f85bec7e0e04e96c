# The service is killed after it has truncated its file.
workload: read-write
rate: 30
time_limit: 2
seed: 1
fault_plan:
- {at_s: 1, hold_s: 0.1, kind: kill, options: {at: [file], matching: before write}}
