# The standby is cut off, so no commit may return. The primary is killed repeatedly, and paused just
# after it has forked its checkpointer. Clients queue up during the pause, and a random stall
# afterwards could let them overtake the checkpointer.
workload: append
rate: 100
concurrency: 12
time_limit: 40
preempt_every: 0
stall_every: 20
seed: 1
fault_plan:
- {at_s: 0.1, hold_s: 32, kind: partition, options: {shapes: [isolate-one]}}
- &kill {hold_s: 0.05, kind: kill, options: {targets: [[n1]], at: [time]}, at_s: 0.2}
- &pause
  at_s: 0.4
  hold_s: 1.8
  kind: pause
  options: {targets: [[n1]], at: [log], within_s: 1.6, matching: ready to accept}
- {<<: *kill, at_s: 4.2}
- {<<: *pause, at_s: 4.4}
- {<<: *kill, at_s: 8.2}
- {<<: *pause, at_s: 8.4}
- {<<: *kill, at_s: 12.2}
- {<<: *pause, at_s: 12.4}
- {<<: *kill, at_s: 16.2}
- {<<: *pause, at_s: 16.4}
- {<<: *kill, at_s: 20.2}
- {<<: *pause, at_s: 20.4}
- {<<: *kill, at_s: 24.2}
- {<<: *pause, at_s: 24.4}
- {<<: *kill, at_s: 28.2}
- {<<: *pause, at_s: 28.4}
