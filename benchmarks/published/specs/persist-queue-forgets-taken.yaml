# The service is killed while it runs a job.
rate: 100
time_limit: 3
seed: 1
fault_plan:
- {at_s: 0.5, hold_s: 0.1, kind: kill, options: {at: [time]}}
- {at_s: 1.3, hold_s: 0.1, kind: kill, options: {at: [time]}}
- {at_s: 2.1, hold_s: 0.1, kind: kill, options: {at: [time]}}
