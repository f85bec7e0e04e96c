# The journal is trimmed before the checkpoint is in place, so a crash in between leaves a gap.
# Source: https://github.com/RedisLabs/redisraft/issues/43
#
# n3 misses a checkpoint, and is killed while it installs the one that it then receives.
env: sim
nodes: 3
workload: append
concurrency: 3
time_limit: 8
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.15, hold_s: 0.85, kind: kill, options: {targets: [[n3]]}}
- {at_s: 0.9, hold_s: 6.1, kind: disk, options: {targets: [[n3]], modes: [slow], slow_ms: [600]}}
- {at_s: 6.2, hold_s: 1, kind: power, options: {targets: [[n3]], unsynced: [lose]}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.2, worker: 0, f: append, key: k0, value: 1}
- {at_s: 0.21, worker: 0, f: append, key: k0, value: 2}
- {at_s: 0.22, worker: 0, f: append, key: k0, value: 3}
- {at_s: 0.23, worker: 0, f: append, key: k0, value: 4}
- {at_s: 0.24, worker: 0, f: append, key: k0, value: 5}
- {at_s: 0.25, worker: 0, f: append, key: k0, value: 6}
- {at_s: 0.26, worker: 0, f: append, key: k0, value: 7}
- {at_s: 0.27, worker: 0, f: append, key: k0, value: 8}
- {at_s: 0.28, worker: 0, f: append, key: k0, value: 9}
- {at_s: 0.29, worker: 0, f: append, key: k0, value: 10}
- {at_s: 0.3, worker: 0, f: append, key: k0, value: 11}
- {at_s: 0.31, worker: 0, f: append, key: k0, value: 12}
- {at_s: 0.32, worker: 0, f: append, key: k0, value: 13}
- {at_s: 0.33, worker: 0, f: append, key: k0, value: 14}
- {at_s: 0.34, worker: 0, f: append, key: k0, value: 15}
- {at_s: 0.35, worker: 0, f: append, key: k0, value: 16}
- {at_s: 0.36, worker: 0, f: append, key: k0, value: 17}
- {at_s: 0.37, worker: 0, f: append, key: k0, value: 18}
- {at_s: 0.38, worker: 0, f: append, key: k0, value: 19}
- {at_s: 0.39, worker: 0, f: append, key: k0, value: 20}
- {at_s: 0.4, worker: 0, f: append, key: k0, value: 21}
- {at_s: 0.41, worker: 0, f: append, key: k0, value: 22}
- {at_s: 0.42, worker: 0, f: append, key: k0, value: 23}
- {at_s: 0.43, worker: 0, f: append, key: k0, value: 24}
- {at_s: 0.44, worker: 0, f: append, key: k0, value: 25}
- {at_s: 0.45, worker: 0, f: append, key: k0, value: 26}
- {at_s: 0.46, worker: 0, f: append, key: k0, value: 27}
- {at_s: 0.47, worker: 0, f: append, key: k0, value: 28}
- {at_s: 0.48, worker: 0, f: append, key: k0, value: 29}
- {at_s: 0.49, worker: 0, f: append, key: k0, value: 30}
- {at_s: 0.5, worker: 0, f: append, key: k0, value: 31}
- {at_s: 0.51, worker: 0, f: append, key: k0, value: 32}
- {at_s: 0.52, worker: 0, f: append, key: k0, value: 33}
- {at_s: 0.53, worker: 0, f: append, key: k0, value: 34}
- {at_s: 0.54, worker: 0, f: append, key: k0, value: 35}
- {at_s: 0.55, worker: 0, f: append, key: k0, value: 36}
