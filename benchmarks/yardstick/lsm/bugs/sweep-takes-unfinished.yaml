# The removal of obsolete files after one job also takes the table that another job is still writing.
# Source: https://github.com/yugabyte/yugabyte-db/issues/1433
#
# The fifth flush ends during the compaction of the first four tables.
env: sim
nodes: 1
workload: register
time_limit: 2
concurrency: 1
seed: 1
regression: true
operations:
- at_s: 0.1
  worker: 0
  f: write
  key: k1
  value: &large  # more than a log holds
  - &c [&b [&a xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx, *a, *a, *a, *a, *a, *a, *a], *b, *b, *b, *b, *b, *b, *b]
  - [*c, *c, *c, *c, *c, *c, *c]
- {at_s: 0.2, worker: 0, f: write, key: k2, value: *large}
- {at_s: 0.3, worker: 0, f: write, key: k3, value: *large}
- {at_s: 0.4, worker: 0, f: write, key: k4, value: *large}
- {at_s: 0.5, worker: 0, f: write, key: k5, value: *large}
- {at_s: 0.6, worker: 0, f: write, key: k0, value: 1}
