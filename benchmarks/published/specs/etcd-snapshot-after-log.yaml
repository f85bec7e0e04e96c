# n3 misses more than the 5,000 entries that the leader keeps, and so it is sent a snapshot.
# It is killed after it has logged the new commit index, but before it has stored the snapshot.
nodes: 3
workload: append
follow_leader: true
concurrency: 24
rate: 2000
op_timeout: 0.5
time_limit: 12
seed: 1
fault_plan:
- {at_s: 0.1, hold_s: 9, kind: kill, options: {targets: [[n3]], at: [time]}}
- at_s: 9.15
  hold_s: 0.5
  kind: kill
  options: {targets: [[n3]], at: [file], within_s: 2.5, matching: 'before create \S*\.snap(,|$)'}
