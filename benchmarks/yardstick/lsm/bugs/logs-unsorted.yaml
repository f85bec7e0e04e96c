# A start replays the logs in any order. After a crash during a flush there are two, and the older
# one may overwrite the newer.
# Source: https://github.com/weaviate/weaviate/pull/12138
#
# The second write of k0 begins a new log, and is acknowledged while the old one is being flushed.
env: sim
nodes: 1
workload: register
time_limit: 2
concurrency: 1
seed: 1
regression: true
fault_plan:
- {at_s: 0.3, hold_s: 1.2, kind: disk, options: {targets: [all], modes: [slow], slow_ms: [100]}}
- {at_s: 0.88, hold_s: 0.7, kind: kill, options: {targets: [all]}}
operations:
- {at_s: 0.05, worker: 0, f: write, key: k0, value: 1}
- at_s: 0.1
  worker: 0
  f: write
  key: k1
  value: &large  # more than a log holds
  - &c [&b [&a xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx, *a, *a, *a, *a, *a, *a, *a], *b, *b, *b, *b, *b, *b, *b]
  - [*c, *c, *c, *c, *c, *c, *c]
- {at_s: 0.5, worker: 0, f: write, key: k0, value: 2}
