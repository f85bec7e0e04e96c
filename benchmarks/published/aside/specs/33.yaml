# No key is written between a run of the job and the kill, so n3 applies the job's grant twice.
# It then rejects the writes that the other members apply.
nodes: 3
workload: read-write
regression: true
time_limit: 10
seed: 1
operations:
- {at_s: 0.1, worker: 0, f: write, key: k0, value: 1}
- {at_s: 7.5, worker: 1, f: write, key: k0, value: 2}
- {at_s: 8, worker: 2, f: read, key: k0}
fault_plan:
- {at_s: 4, hold_s: 0.1, kind: kill, options: {targets: [[n3]], at: [time]}}
