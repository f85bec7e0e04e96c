# The flaws of systems.yaml that can be simulated, each beside its control: the same test without the flaw.
# python -m benchmarks.simulated flaws also shrinks and replays each.
test: {env: sim, nodes: 3, rate: 30, time_limit: 10, fault_interval: 2}
include:
  - &etcd-stale {name: etcd-stale-invalid, expect: invalid, system: etcd, workload_options: {consistency: serializable}, faults: partition}
  - {<<: *etcd-stale, name: etcd-stale-valid, expect: valid, workload_options: {}}
  - &etcd-lock {name: etcd-lock-invalid, expect: invalid, system: etcd, workload: lock, workload_options: {fencing: false}, faults: pause, time_limit: 20, fault_interval: 3, rate: 100}
  - {<<: *etcd-lock, name: etcd-lock-valid, expect: valid, workload_options: {}}
  - &etcd-watch {name: etcd-watch-invalid, expect: invalid, system: etcd, workload: watch, workload_options: {resume: now}, faults: "partition,kill"}
  - {<<: *etcd-watch, name: etcd-watch-valid, expect: valid, workload_options: {}}
  - &etcd-bookmark {name: etcd-bookmark-invalid, expect: invalid, system: etcd, workload: watch, workload_options: {resume: bookmark}, faults: none, rate: 200, time_limit: 3}
  - {<<: *etcd-bookmark, name: etcd-bookmark-valid, expect: valid, workload_options: {}}
  - &etcd-index {name: etcd-index-invalid, expect: invalid, system: etcd, system_options: {version: 3.5.1}, cores: 2, workload: read-write, faults: {kill: {at: [stall], targets: [one]}}, fault_interval: 0.1, fault_quiet: 0.7, time_limit: 12, rate: 100, concurrency: 6}
  - {<<: *etcd-index, name: etcd-index-valid, expect: valid, system_options: {version: 3.4.16}}
  - &consul {name: consul-stale-invalid, expect: invalid, system: consul, workload_options: {consistency: stale}, faults: partition}
  - {<<: *consul, name: consul-stale-valid, expect: valid, workload_options: {}}
  - &pysyncobj {name: pysyncobj-stale-invalid, expect: invalid, system: pysyncobj, workload_options: {consistency: stale}, faults: partition}
  - {<<: *pysyncobj, name: pysyncobj-stale-valid, expect: valid, workload_options: {}}
  - &no-term
    name: pysyncobj-term-invalid
    expect: invalid
    system: pysyncobj
    system_options: {version: 0.3.14}
    time_limit: 22
    fault_plan:
      - {at_s: 1, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
      - {at_s: 3.5, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
      - {at_s: 6, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
      - {at_s: 8.5, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
      - {at_s: 11, hold_s: 7, kind: pause, options: {targets: [[n3]]}}
      - {at_s: 12, hold_s: 0.5, kind: kill, options: {targets: [[n1, n2]]}}
  - {<<: *no-term, name: pysyncobj-term-valid, expect: valid, system_options: {}}
  # No setting makes a failover of Redis safe; the control is cut off too briefly for one.
  - &redis {name: redis-failover-invalid, expect: invalid, system: redis, workload: set, time_limit: 18, fault_plan: [{at_s: 2, hold_s: 14, kind: partition, options: {shapes: [isolate-leader]}}]}
  - &brief {<<: *redis, name: redis-failover-valid, expect: valid, fault_plan: [{at_s: 2, hold_s: 0.3, kind: partition, options: {shapes: [isolate-leader]}}]}
  - {<<: *redis, name: valkey-failover-invalid, system: valkey}
  - {<<: *brief, name: valkey-failover-valid, system: valkey}
  - &skew {name: postgres-write-skew-invalid, expect: invalid, system: postgres, nodes: 1, system_options: {isolation: repeatable-read}, workload: list-append, workload_options: {level: serializable}, faults: none, rate: 1000, time_limit: 1}
  - {<<: *skew, name: postgres-write-skew-valid, expect: valid, system_options: {}}
  - &read-skew {<<: *skew, name: postgres-read-skew-invalid, system_options: {isolation: read-committed}, workload_options: {level: snapshot-isolation}}
  - {<<: *read-skew, name: postgres-read-skew-valid, expect: valid, system_options: {isolation: repeatable-read}}
  - &commit {name: postgres-commit-invalid, expect: invalid, system: postgres, nodes: 1, system_options: {synchronous-commit: false}, workload: set, faults: kill}
  - {<<: *commit, name: postgres-commit-valid, expect: valid, system_options: {}}
  - &nats {name: nats-power-invalid, expect: invalid, system: nats, workload: set, faults: "power:all", time_limit: 12, fault_quiet: 8}
  - {<<: *nats, name: nats-power-valid, expect: valid, system_options: {sync: always}}
  - {<<: *nats, name: nats-log-invalid, workload: log}
  - {<<: *nats, name: nats-log-valid, expect: valid, workload: log, system_options: {sync: always}}
  - &zookeeper {name: zookeeper-stale-invalid, expect: invalid, system: zookeeper, workload_options: {consistency: stale}, faults: partition}
  - {<<: *zookeeper, name: zookeeper-stale-valid, expect: valid, workload_options: {}}
  - &mongodb {name: mongodb-write-skew-invalid, expect: invalid, system: mongodb, workload: list-append, workload_options: {level: serializable}, faults: none, rate: 300, time_limit: 2}
  - {<<: *mongodb, name: mongodb-write-skew-valid, expect: valid, workload_options: {level: strong-snapshot-isolation}}
  - &concern {name: mongodb-write-invalid, expect: invalid, system: mongodb, system_options: {majority-writes: false}, workload: set, time_limit: 14, fault_plan: [{at_s: 2, hold_s: 5, kind: partition, options: {shapes: [isolate-leader]}}]}
  - {<<: *concern, name: mongodb-write-valid, expect: valid, system_options: {}}
  - {<<: *concern, name: mongodb-read-invalid, workload: register, rate: 100, system_options: {read-concern: local}}
  - {<<: *concern, name: mongodb-read-valid, expect: valid, workload: register, rate: 100, system_options: {}}
