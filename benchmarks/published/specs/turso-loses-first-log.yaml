# The power fails before the first checkpoint, and set-up does not count as flushed.
workload: append
rate: 30
time_limit: 2
seed: 1
fault_plan:
- {at_s: 1, hold_s: 0.1, kind: power, options: {at: [time], unsynced: [lose], flush_set_up: false}}
