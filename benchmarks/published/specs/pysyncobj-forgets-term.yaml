# A partition makes the term grow. While n3 is paused, n1 and n2 restart at term 0 and accept
# writes. When n3 resumes, its higher term lets it overwrite them.
nodes: 3
workload: append
rate: 10
concurrency: 3
time_limit: 32
seed: 1
fault_plan:
- {at_s: 1, hold_s: 8, kind: partition, options: {shapes: [isolate-one]}}
- {at_s: 17, hold_s: 10, kind: pause, options: {targets: [[n3]]}}
- {at_s: 18, hold_s: 0.5, kind: kill, options: {targets: [[n1, n2]]}}
