seed: 1
test: {env: sim, nodes: 3, time_limit: 1, rate: 30, concurrency: 4}
matrix:
  workload: [register, counter]
include:
  - {name: listed, workload: set}
