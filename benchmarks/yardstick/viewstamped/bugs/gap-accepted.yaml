# A backup that has missed entries puts the next one at the end of its log, whatever its number, and
# executes it there. The log is repaired later, but the state is not.
# Source: https://github.com/pragmaticalabs/pragmatica/issues/260
#
# After its restart n2 hears of an entry before the next heartbeat. Then it becomes the primary.
env: sim
nodes: 3
workload: append
time_limit: 6
concurrency: 3
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.15, hold_s: 0.4, kind: kill, options: {targets: [[n2]]}}
- {at_s: 1.5, hold_s: 4, kind: kill, options: {targets: [[n1]]}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.3, worker: 0, f: append, key: k0, value: 1}
- {at_s: 0.65, worker: 0, f: append, key: k0, value: 2}
- {at_s: 0.7, worker: 0, f: append, key: k0, value: 3}
- {at_s: 0.75, worker: 0, f: append, key: k0, value: 4}
- {at_s: 0.8, worker: 0, f: append, key: k0, value: 5}
- {at_s: 0.85, worker: 0, f: append, key: k0, value: 6}
- {at_s: 0.9, worker: 0, f: append, key: k0, value: 7}
- {at_s: 0.95, worker: 0, f: append, key: k0, value: 8}
- {at_s: 1, worker: 0, f: append, key: k0, value: 9}
