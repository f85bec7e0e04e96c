# Consumer leaders are cut off while they deliver. Clients are slow, so some of them acknowledge
# only after the partition has healed.
nodes: 3
workload: log
concurrency: 24
rate: 10
time_limit: 50
seed: 1
fault_plan:
- {at_s: 5, hold_s: 8, kind: partition, options: {shapes: [isolate-one]}}
- {at_s: 20, hold_s: 8, kind: partition, options: {shapes: [isolate-one]}}
- {at_s: 35, hold_s: 8, kind: partition, options: {shapes: [isolate-one]}}
