# PostgreSQL is down for more than twice the five minutes for which the pool tries to connect.
workload: read-write
rate: 0.4
concurrency: 2
time_limit: 720
seed: 1
fault_plan:
- {at_s: 20, hold_s: 660, kind: kill, options: {targets: [db], at: [time]}}
