# Redis pauses for longer than the service's timeout, so requests are cancelled while they wait.
# The requests that follow on those connections get the responses to the cancelled ones.
workload: read-write
rate: 100
concurrency: 16
time_limit: 6
seed: 1
fault_plan:
- {at_s: 1, hold_s: 1.7, kind: pause, options: {targets: [redis]}}
- {at_s: 3.5, hold_s: 1.7, kind: pause, options: {targets: [redis]}}
