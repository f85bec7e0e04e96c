seed: 1
test:
  env: sim
  nodes: 3
  time_limit: 2
  fault_interval: 0.5
  rate: 30
  concurrency: 4
matrix:
  workload: [register, counter]
include:
  - {name: stale, workload: register, faults: partition, bug: stale-read, time_limit: 4}
