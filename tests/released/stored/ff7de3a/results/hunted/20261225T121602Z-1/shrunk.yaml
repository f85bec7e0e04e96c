# linearizable
# 0 faults, 4 operations (4 on the failing key), 3 nodes, 0.03 s
#
#    0.000 s  before: n2 becomes leader in term 1
#    0.010 s  n2: process 1: write k0 4, ok after 2.6 ms
#    0.020 s  n1: process 0: read k0 -> null, ok after 0.3 ms
#    0.020 s  Stale read: n1 answered null for k0. null had been replaced by 4 (acknowledged by n2), before the read began.
#    0.080 s  all faults are undone
#    0.087 s  the final reads begin
#    0.087 s  n1: process 0: read k0 -> 4, ok after 0.3 ms
#    0.087 s  n2: process 1: read k0 -> 4, ok after 0.3 ms
name: hunted
env: sim
nodes: 3
bug: stale-read
time_limit: 0.03
concurrency: 2
seed: 1
no_invariants: true
regression: true
operations:
- {at_s: 0.01, worker: 1, f: write, key: k0, value: 4}
- {at_s: 0.02, worker: 0, f: read, key: k0}
