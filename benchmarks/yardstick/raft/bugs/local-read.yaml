# A leader answers reads without asking whether it still leads, until it steps down for lack of a
# majority.
# Source: https://github.com/hashicorp/consul/issues/54
env: sim
nodes: 3
workload: register
time_limit: 3.5
concurrency: 3
seed: 2
regression: true
fault_plan:
# n1 leads from 1.5 s: its election timeout ends in a pause, while the others are down.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
- {at_s: 2, hold_s: 1.2, kind: partition, plan: {shape: isolate-one, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
operations:
- {at_s: 1.98, worker: 0, f: write, key: k0, value: 1}
- {at_s: 2.97, worker: 1, f: write, key: k0, value: 2}
- {at_s: 2.97, worker: 2, f: write, key: k0, value: 3}
- {at_s: 2.98, worker: 0, f: read, key: k0}
