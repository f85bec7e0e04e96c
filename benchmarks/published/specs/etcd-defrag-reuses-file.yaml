# The server is killed before a defragmentation renames its copy. A key in that copy is deleted,
# the next round compacts and defragments, and a restart rebuilds the index with the key.
nodes: 1
workload: read-write
regression: true
time_limit: 14
seed: 1
operations:
- {at_s: 0.1, worker: 0, f: write, key: k0, value: 1}
- {at_s: 0.2, worker: 0, f: write, key: k1, value: 1}
- {at_s: 5, worker: 0, f: delete, key: k0}
- {at_s: 5.2, worker: 0, f: write, key: k1, value: 2}
- {at_s: 13, worker: 0, f: read, key: k0}
fault_plan:
- {at_s: 0.5, hold_s: 0.1, kind: kill, options: {at: [file], within_s: 4, matching: before rename.*db}}
- {at_s: 8.5, hold_s: 0.1, kind: kill, options: {at: [time]}}
