seed: 1
test: {env: sim, nodes: 3, time_limit: 2, rate: 30, concurrency: 4, fault_interval: 0.5}
include:
  - {name: within, faults: "kill:one"}
  - {name: beyond}
limits:
  - {max_recovery_s: 30, max_p99_ms: 5000, min_availability: 0.2}
  - {name: beyond, min_rate: 1000}
