# The service is killed right after it has acknowledged a write.
workload: read-write
rate: 50
time_limit: 4
seed: 1
fault_plan:
- {at_s: 0.5, hold_s: 0.1, kind: kill, options: {at: [ack]}}
- {at_s: 1.5, hold_s: 0.1, kind: kill, options: {at: [ack]}}
- {at_s: 2.5, hold_s: 0.1, kind: kill, options: {at: [ack]}}
