# A leader commits entries of earlier terms as soon as a majority has them (figure 8 of the Raft
# paper).
# Source: https://github.com/bakwc/PySyncObj/issues/169
env: sim
nodes: 3
workload: register
time_limit: 13
concurrency: 54
seed: 1
regression: true
fault_plan:
# n1 leads from 1.5 s: its election timeout ends in a pause, while the others are down.
- {at_s: 0, hold_s: 0.05, kind: kill, options: {targets: [all]}}
- {at_s: 0.2, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 0.35, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
# n1 takes more writes than fit in one message.
- {at_s: 1.6, hold_s: 1.75, kind: partition, plan: {shape: isolate-one, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
# n2 is elected, and cut off before its first entry reaches n3.
- {at_s: 1.7, hold_s: 1, kind: kill, options: {targets: [[n3]]}}
- {at_s: 1.7, hold_s: 1.3, kind: pause, options: {targets: [[n2]]}}
- {at_s: 2.9, hold_s: 0.5, kind: delay, options: {targets: [[n3]], delay_ms: [100], jitter: 0}}
- {at_s: 3.35, hold_s: 2.08, kind: partition, plan: {shape: isolate-one, grudge: {n2: [n1, n3], n1: [n2], n3: [n2]}}}
# n1 is elected, and commits the first message when n3 has it. n3 dies before the second.
- {at_s: 3.4, hold_s: 1.3, kind: kill, options: {targets: [[n3]]}}
- {at_s: 3.9, hold_s: 1.1, kind: pause, options: {targets: [[n1]]}}
- {at_s: 4.95, hold_s: 0.48, kind: disk, options: {targets: [[n3]], modes: [slow], slow_ms: [50]}}
- {at_s: 5.425, hold_s: 0.075, kind: kill, options: {targets: [[n3]]}}
# n2 is elected and replaces those entries. Then n1 returns, and leads.
- {at_s: 5.43, hold_s: 3.07, kind: partition, plan: {shape: isolate-one, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
- {at_s: 11, hold_s: 1, kind: kill, options: {targets: [[n2, n3]]}}
- {at_s: 11.15, hold_s: 1.15, kind: pause, options: {targets: [[n1]]}}
operations:
- {at_s: 1.7, worker: 0, f: write, key: k1, value: 10}
- {at_s: 1.7, worker: 3, f: write, key: k1, value: 11}
- {at_s: 1.7, worker: 6, f: write, key: k1, value: 12}
- {at_s: 1.7, worker: 9, f: write, key: k1, value: 13}
- {at_s: 1.7, worker: 12, f: write, key: k1, value: 14}
- {at_s: 1.7, worker: 15, f: write, key: k1, value: 15}
- {at_s: 1.7, worker: 18, f: write, key: k1, value: 16}
- {at_s: 1.7, worker: 21, f: write, key: k1, value: 17}
- {at_s: 1.7, worker: 24, f: write, key: k1, value: 18}
- {at_s: 1.7, worker: 27, f: write, key: k1, value: 19}
- {at_s: 1.7, worker: 30, f: write, key: k1, value: 20}
- {at_s: 1.7, worker: 33, f: write, key: k1, value: 21}
- {at_s: 1.7, worker: 36, f: write, key: k1, value: 22}
- {at_s: 1.7, worker: 39, f: write, key: k1, value: 23}
- {at_s: 1.7, worker: 42, f: write, key: k1, value: 24}
- {at_s: 1.7, worker: 45, f: write, key: k1, value: 25}
- {at_s: 1.7, worker: 48, f: write, key: k1, value: 26}
- {at_s: 1.7, worker: 51, f: write, key: k1, value: 27}
- {at_s: 8.3, worker: 1, f: write, key: k0, value: 1}
- {at_s: 12.6, worker: 0, f: read, key: k0}
