# linearizable: lost
# 1 fault, 2 operations (2 on the failing key), 1 node, 0.95 s
#
#    0.500 s  n1: client 2: write k10 13, ok after 2.4 ms
#    0.553 s  kill: n1 (killed)
#    0.631 s  end of kill
#    0.898 s  n1: client 4: read k10 -> null, ok after 2.3 ms
#    0.900 s  all faults are undone
#    0.900 s  Lost write: 13 for k10, acknowledged by n1, is missing from all later reads: n1 answered null. The next fault: kill n1.
#
# This happens with a kill of n1 or a graceful restart of n1.
# Written by labrys 0.5.0.
name: hunted
env: sim
nodes: 1
system: ./tidy.py
system_options:
  habit: forgets
workload_options:
  ops_per_key: 40
  threads_per_key: 8
time_limit: 0.95
concurrency: 8
patient_timeout: 15.0
seed: 1
regression: true
variation_faults: [kill, restart, answers, pause]
fault_plan:
- {at_s: 0.553319256, hold_s: 0.077551435, kind: kill, plan: {targets: one, nodes: [n1], during: command}}
operations:
- {at_s: 0.499935828, worker: 2, f: write, key: k10, value: 13}
- {at_s: 0.897520975, worker: 4, f: read, key: k10}
