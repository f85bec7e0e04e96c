name: from-spec
env: sim
nodes: 3
workload: set
faults:
  kill: {targets: [leader], interval_s: 0.5, hold_s: 0.3}
  delay: {}
time_limit: 3
rate: 30
concurrency: 4
seed: 3
