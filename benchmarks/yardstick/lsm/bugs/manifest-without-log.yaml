# When a long manifest is written anew, the number of the first log is left out. Until the next flush
# adds it, the engine cannot start.
# Source: https://github.com/cockroachdb/pebble/pull/500
#
# The start, 13 flushes and 3 compactions are 17 edits.
env: sim
nodes: 1
workload: register
time_limit: 2.5
concurrency: 1
seed: 1
regression: true
fault_plan:
- {at_s: 2, hold_s: 0.1, kind: kill, options: {targets: [all]}}
operations:
- at_s: 0.1
  worker: 0
  f: write
  key: k1
  value: &large  # more than a log holds
  - &c [&b [&a xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx, *a, *a, *a, *a, *a, *a, *a], *b, *b, *b, *b, *b, *b, *b]
  - [*c, *c, *c, *c, *c, *c, *c]
- {at_s: 0.2, worker: 0, f: write, key: k1, value: *large}
- {at_s: 0.3, worker: 0, f: write, key: k1, value: *large}
- {at_s: 0.4, worker: 0, f: write, key: k1, value: *large}
- {at_s: 0.5, worker: 0, f: write, key: k1, value: *large}
- {at_s: 0.6, worker: 0, f: write, key: k1, value: *large}
- {at_s: 0.7, worker: 0, f: write, key: k1, value: *large}
- {at_s: 0.8, worker: 0, f: write, key: k1, value: *large}
- {at_s: 0.9, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.1, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.2, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.3, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.4, worker: 0, f: write, key: k0, value: 1}
