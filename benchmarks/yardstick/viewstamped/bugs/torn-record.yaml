# A replica does not start if its journal ends within a record.
# Source: https://github.com/etcd-io/etcd/issues/3065
#
# n2 is killed between the header of a record and its body.
env: sim
nodes: 3
workload: append
concurrency: 3
time_limit: 2
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.2, hold_s: 1.2, kind: disk, options: {targets: [[n2]], modes: [slow], slow_ms: [500]}}
- {at_s: 1.25, hold_s: 0.25, kind: kill, options: {targets: [[n2]]}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.5, worker: 0, f: append, key: k0, value: 1}
