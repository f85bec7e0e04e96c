# The reply to a request that has timed out goes to a channel that nobody reads any more, and the
# replica hangs.
# Source: https://github.com/apache/pulsar-client-go/pull/167
#
# A request waits at n1, which is cut off, for longer than the store allows.
env: sim
nodes: 3
workload: append
concurrency: 3
time_limit: 7
seed: 1
stall_every: 0
regression: true
fault_plan:
- {at_s: 0.2, hold_s: 6.3, kind: partition, plan: {shape: halves, grudge: {n1: [n2, n3], n2: [n1], n3: [n1]}}}
operations:
- {at_s: 0, worker: 1, f: read, key: k0}  # shows how a healthy backup refuses
- {at_s: 0.1, worker: 0, f: append, key: k0, value: 1}
- {at_s: 0.5, worker: 0, f: append, key: k0, value: 2}
