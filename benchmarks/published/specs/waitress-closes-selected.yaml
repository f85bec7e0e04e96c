# Clients give up and disconnect while threads are delayed, so that sending a response fails.
workload: read-write
concurrency: 20
rate: 200
op_timeout: 0.3
time_limit: 6
stall_every: 100000
seed: 1
fault_plan:
- {at_s: 0.5, hold_s: 1, kind: pause}
- {at_s: 2.5, hold_s: 1, kind: pause}
- {at_s: 4.5, hold_s: 1, kind: pause}
