# linearizable: lost
# 1 fault, 2 operations (2 on the failing key), 1 node, 1.577 s
#
#    0.500 s  n1: client 0: write k0 17, ok after 4.4 ms
#    0.505 s  kill: n1 (killed right after n1 acknowledged one write)
#    1.042 s  end of kill
#    1.525 s  n1: client 1: read k0 -> null, ok after 2.2 ms
#    1.527 s  all faults are undone
#    1.527 s  Lost write: 17 for k0, acknowledged by n1, is missing from all later reads: n1 answered null. The next fault: kill n1 (right after n1 acknowledged one write).
#
# This happens with a kill of n1 or a graceful restart of n1 during read or write (right after n1 acknowledged one write).
name: hunted
env: sim
nodes: 1
system: ./shelf.py
system_options:
  habit: forgets
workload: register
workload_options:
  ops_per_key: 40
  threads_per_key: 8
time_limit: 1.577
concurrency: 8
seed: 1
regression: true
fault_plan:
- {at_s: 0.500099171, hold_s: 0.542036991, kind: kill, plan: {targets: subset, nodes: [n1], at: ack, within_s: 0.75, draw: 82c7f1c9bb2ed8c5/kill/1, optional: true, matching: write}}
operations:
- {at_s: 0.500098171, worker: 0, f: write, key: k0, value: 17}
- {at_s: 1.524571643, worker: 1, f: read, key: k0}
