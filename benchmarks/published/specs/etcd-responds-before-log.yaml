# The power fails when a response has overtaken the flush of the log.
workload: append
rate: 300
time_limit: 6
cores: 2
stall_every: 300
seed: 1
fault_plan:
- {at_s: 0.2, hold_s: 0.1, kind: power, options: {at: [ack], unsynced: [lose]}}
- {at_s: 2, hold_s: 0.1, kind: power, options: {at: [unflushed], optional: true, unsynced: [lose]}}
