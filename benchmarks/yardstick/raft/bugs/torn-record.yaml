# A record that was cut off stays in the log, so the next replay stops there and loses all that was
# written behind it.
# Source: https://github.com/duckdb/duckdb/pull/14785
env: sim
nodes: 3
workload: register
time_limit: 8
concurrency: 3
seed: 1
regression: true
fault_plan:
# n1 leads from 1.5 s: its election timeout ends in a pause, while the others are down.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
# n1 stops in the middle of a record.
- {at_s: 1.7, hold_s: 0.3, kind: disk, plan: {targets: named, nodes: [n1], mode: full, room_bytes: 20}}
# n3 misses a write, and n1 loses it in a restart.
- {at_s: 3.5, hold_s: 1.8, kind: kill, options: {targets: [[n3]]}}
- {at_s: 5.1, hold_s: 0.2, kind: power, options: {targets: [[n1]]}}
- {at_s: 5.2, hold_s: 2.7, kind: partition, plan: {shape: isolate-one, grudge: {n2: [n1, n3], n1: [n2], n3: [n2]}}}
operations:
- {at_s: 1.8, worker: 0, f: write, key: k1, value: 1}
- {at_s: 5, worker: 0, f: write, key: k0, value: 1}
- {at_s: 5, worker: 1, f: write, key: k0, value: 2}
- {at_s: 7.7, worker: 0, f: read, key: k0}
- {at_s: 7.7, worker: 2, f: read, key: k0}
