# Each node in turn is paused for longer than a lock lasts, so the holder's lock expires.
nodes: 3
workload: append
rate: 10
concurrency: 3
time_limit: 42
seed: 1
fault_plan:
- {at_s: 5, hold_s: 8, kind: pause, options: {targets: [[n1]]}}
- {at_s: 18, hold_s: 8, kind: pause, options: {targets: [[n2]]}}
- {at_s: 31, hold_s: 8, kind: pause, options: {targets: [[n3]]}}
