# The buffer for a record of the log loses its content when it has to grow beyond 4 KiB. Nobody reads
# that record before the next start.
# Source: https://github.com/LadybugDB/ladybug/pull/959
env: sim
nodes: 1
workload: register
time_limit: 1
concurrency: 1
seed: 1
regression: true
fault_plan:
- {at_s: 0.5, hold_s: 0.1, kind: kill, options: {targets: [all]}}
operations:
- at_s: 0.1
  worker: 0
  f: write
  key: k0
  value:  # just over 4 KiB
    [&b [&a xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx, *a, *a, *a, *a, *a, *a, *a], *b, *b, *b, *b, *b, *b, *b]
