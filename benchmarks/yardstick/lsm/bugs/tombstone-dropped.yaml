# A compaction drops tombstones although an older table still has their keys, which so come back.
# Source: https://github.com/facebook/rocksdb/issues/2722
#
# Four tables carry the key to level 1, and the next four its tombstone.
env: sim
nodes: 1
workload: register
time_limit: 2
concurrency: 1
seed: 1
regression: true
operations:
- {at_s: 0.05, worker: 0, f: write, key: k0, value: 1}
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
- {at_s: 0.5, worker: 0, f: delete, key: k0}
- {at_s: 1, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.1, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.2, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.3, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.4, worker: 0, f: write, key: k1, value: *large}
- {at_s: 1.9, worker: 0, f: read, key: k0}
