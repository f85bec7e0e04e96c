# A file is removed before its new version is renamed, so a crash in between leaves neither.
# Source: https://github.com/sebadob/hiqlite/pull/357
env: sim
nodes: 3
workload: register
time_limit: 3
concurrency: 3
seed: 1
regression: true
fault_plan:
# The nodes write their logs anew when they start. The flush of that is slow.
- {at_s: 0.6, hold_s: 0.2, kind: kill, options: {targets: [all]}}
- {at_s: 0.7, hold_s: 1.5, kind: disk, options: {targets: [all], modes: [slow], slow_ms: [500]}}
# The removal waits for the first hang to end, the renaming for the second. Pauses keep the nodes
# from going on between two of these faults.
- {at_s: 2.15, hold_s: 0.1, kind: pause, options: {targets: [all]}}
- {at_s: 2.2, hold_s: 0.4, kind: disk, options: {targets: [all], modes: [hang]}}
- {at_s: 2.55, hold_s: 0.1, kind: pause, options: {targets: [all]}}
- {at_s: 2.6, hold_s: 0.2, kind: disk, options: {targets: [all], modes: [hang]}}
- {at_s: 2.7, hold_s: 0.2, kind: kill, options: {targets: [all]}}
operations:
- {at_s: 0.5, worker: 0, f: write, key: k0, value: 1}
- {at_s: 0.5, worker: 1, f: write, key: k0, value: 2}
- {at_s: 0.5, worker: 2, f: write, key: k0, value: 3}
