# A checkpoint gets its op number only after its state is written, so it claims operations that were
# executed in between.
# Source: https://github.com/etcd-io/etcd/issues/13766
#
# Late acknowledgements reach n1 while its slow disk takes the checkpoint. n1 restarts from that.
env: sim
nodes: 3
workload: append
concurrency: 40
time_limit: 3
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.5, hold_s: 1.5, kind: delay, options: {targets: [[n2, n3]], delay_ms: [600], jitter: 0}}
- {at_s: 1, hold_s: 0.6, kind: disk, options: {targets: [[n1]], modes: [slow], slow_ms: [100]}}
- {at_s: 2.5, hold_s: 0.1, kind: kill, options: {targets: [[n1]]}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.01, worker: 0, f: append, key: k0, value: 1}
- {at_s: 0.02, worker: 0, f: append, key: k0, value: 2}
- {at_s: 0.03, worker: 0, f: append, key: k0, value: 3}
- {at_s: 0.04, worker: 0, f: append, key: k0, value: 4}
- {at_s: 0.05, worker: 0, f: append, key: k0, value: 5}
- {at_s: 0.06, worker: 0, f: append, key: k0, value: 6}
- {at_s: 0.07, worker: 0, f: append, key: k0, value: 7}
- {at_s: 0.08, worker: 0, f: append, key: k0, value: 8}
- {at_s: 0.09, worker: 0, f: append, key: k0, value: 9}
- {at_s: 0.1, worker: 0, f: append, key: k0, value: 10}
- {at_s: 0.11, worker: 0, f: append, key: k0, value: 11}
- {at_s: 0.12, worker: 0, f: append, key: k0, value: 12}
- {at_s: 0.13, worker: 0, f: append, key: k0, value: 13}
- {at_s: 0.14, worker: 0, f: append, key: k0, value: 14}
- {at_s: 0.15, worker: 0, f: append, key: k0, value: 15}
- {at_s: 0.16, worker: 0, f: append, key: k0, value: 16}
- {at_s: 0.17, worker: 0, f: append, key: k0, value: 17}
- {at_s: 0.18, worker: 0, f: append, key: k0, value: 18}
- {at_s: 0.19, worker: 0, f: append, key: k0, value: 19}
- {at_s: 0.2, worker: 0, f: append, key: k0, value: 20}
- {at_s: 0.21, worker: 0, f: append, key: k0, value: 21}
- {at_s: 0.22, worker: 0, f: append, key: k0, value: 22}
- {at_s: 0.6, worker: 0, f: append, key: k0, value: 23}
- {at_s: 0.62, worker: 3, f: append, key: k0, value: 24}
- {at_s: 0.64, worker: 6, f: append, key: k0, value: 25}
- {at_s: 0.66, worker: 9, f: append, key: k0, value: 26}
- {at_s: 0.68, worker: 12, f: append, key: k0, value: 27}
- {at_s: 0.7, worker: 15, f: append, key: k0, value: 28}
- {at_s: 0.72, worker: 18, f: append, key: k0, value: 29}
- {at_s: 0.74, worker: 21, f: append, key: k0, value: 30}
- {at_s: 0.76, worker: 24, f: append, key: k0, value: 31}
- {at_s: 0.78, worker: 27, f: append, key: k0, value: 32}
- {at_s: 0.8, worker: 30, f: append, key: k0, value: 33}
- {at_s: 0.82, worker: 33, f: append, key: k0, value: 34}
- {at_s: 0.84, worker: 36, f: append, key: k0, value: 35}
- {at_s: 0.86, worker: 39, f: append, key: k0, value: 36}
