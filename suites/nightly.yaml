# What is tried every night, in containers; what the time budget leaves over goes first the next night.
test:
  env: docker
  time_limit: 60
matrix:
  faults:
    - none
    - partition
    - "delay,loss,flap"
    - bandwidth
    - kill
    - "kill:all"
    - pause
    - restart-storm
    - clock
    - corrupt
    - membership
    - "leadership,partition"
    - "partition,kill"
    - "partition,kill,pause"
  nodes: [3, 5]
exclude:
  - {faults: none, nodes: 3}
include:
  # Lease reads are those that clocks can hurt.
  - {name: lease-reads, faults: "clock,partition:isolate-leader", workload_options: {consistency: lease}}
  - {name: small-values, faults: "partition,kill", workload_options: {values: small}}
  - {name: lost-answers, faults: "answers,kill", workload: counter, workload_options: {sessions: true}}
  # So long that each kind has its turn, often enough to bite.
  - {name: all-faults, faults: all, time_limit: 300}
  - {name: snapshots, faults: "kill:all", system_options: {snapshot-entries: 100}}
  # Enough writes for a snapshot with the default settings, and then faults under full load.
  - {name: full, faults: "partition,kill", nodes: 3, preload: 110000, rate: max, concurrency: 30}
  # A minority is isolated and the pivot crashes, while other faults stay on it.
  - {name: faults-that-meet, faults: "partition,kill,delay,leadership", workload: append, pivots: logs, fault_rounds: 14, time_limit: 120}
  # What else clients may do.
  - {name: set, workload: set, faults: "partition,kill"}
  - {name: append-sessions, workload: append, faults: "partition,pause", workload_options: {sessions: true}}
  - {name: counter-sessions, workload: counter, faults: "partition,kill", workload_options: {sessions: true}}
  - {name: list-append, workload: list-append, faults: "partition,kill,pause"}
  - {name: rw-register, workload: rw-register, faults: "partition,kill,pause"}
  - {name: bank, workload: bank, faults: "partition,kill"}
  - {name: unique-ids, workload: unique-ids, faults: "leadership,partition"}
  - {name: queue, workload: queue, faults: "partition,kill"}
  - {name: lock, workload: lock, faults: "pause,partition"}
weights:
  - {faults: "partition,kill", nodes: 5, weight: 2}
