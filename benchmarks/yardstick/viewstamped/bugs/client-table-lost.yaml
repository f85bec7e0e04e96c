# A checkpoint lacks the client table, so a replica that starts from it executes a repeated request
# again.
# Source: https://github.com/redpanda-data/redpanda/pull/29623
#
# Replies are so late that clients repeat their requests, before and after a checkpoint. n1 restarts
# from that.
env: sim
nodes: 3
workload: append
workload_options: {sessions: true}
concurrency: 46
time_limit: 3.5
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.15, hold_s: 2.35, kind: delay, options: {targets: [[n2, n3]], delay_ms: [600], jitter: 0}}
- {at_s: 3, hold_s: 0.1, kind: kill, options: {targets: [[n1]]}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.2, worker: 0, f: append, key: k0, value: 1}
- {at_s: 0.22, worker: 3, f: append, key: k0, value: 2}
- {at_s: 0.24, worker: 6, f: append, key: k0, value: 3}
- {at_s: 0.26, worker: 9, f: append, key: k0, value: 4}
- {at_s: 0.28, worker: 12, f: append, key: k0, value: 5}
- {at_s: 0.3, worker: 15, f: append, key: k0, value: 6}
- {at_s: 0.32, worker: 18, f: append, key: k0, value: 7}
- {at_s: 0.34, worker: 21, f: append, key: k0, value: 8}
- {at_s: 0.36, worker: 24, f: append, key: k0, value: 9}
- {at_s: 0.38, worker: 27, f: append, key: k0, value: 10}
- {at_s: 0.4, worker: 30, f: append, key: k0, value: 11}
- {at_s: 0.42, worker: 33, f: append, key: k0, value: 12}
- {at_s: 0.44, worker: 36, f: append, key: k0, value: 13}
- {at_s: 0.46, worker: 39, f: append, key: k0, value: 14}
- {at_s: 0.48, worker: 42, f: append, key: k0, value: 15}
- {at_s: 0.5, worker: 45, f: append, key: k0, value: 16}
