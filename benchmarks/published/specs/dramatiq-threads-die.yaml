# Jobs pile up while the worker is paused, and Redis is killed while all threads run one.
# Each thread dies when it cannot acknowledge its job.
rate: 30
time_limit: 4
seed: 1
workload_options: {eventually_within_s: 15}
fault_plan:
- {at_s: 0.2, hold_s: 2, kind: pause, options: {targets: [worker], at: [time]}}
- {at_s: 2.23, hold_s: 0.5, kind: kill, options: {targets: [redis], at: [time]}}
