seed: 1
test: {env: sim, nodes: 3, time_limit: 3, rate: 30, concurrency: 4, fault_interval: 1}
include:
  - {name: brief, faults: "kill:leader"}
  - {name: long, faults: "pause:all"}
limits:
  - {max_downtime_s: 30, max_outage_s: 30}
  - {name: brief, max_failover_s: 10}
  - {name: long, max_outage_s: 0.1}
