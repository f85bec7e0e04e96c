# Systems that are not ours, each with what it should be found to do.
# From the root of the repository: labrys suite suites/systems.yaml --count 10 --seed 1
test:
  env: netns
  time_limit: 15
  fault_interval: 3
include:
  - {name: goraft-valid, system: goraft, system_options: {binary: labrys-node}, workload: read-write, faults: "partition,kill,pause", expect: valid}
  - {name: goraft-relaxed-invalid, system: goraft, system_options: {binary: labrys-node, relaxed: true}, workload: read-write, faults: partition, expect: invalid}
  - {name: mydb-no-faults-valid, system: control/systems/example/mydb.py, faults: none, expect: valid}
  - {name: mydb-partition-invalid, system: control/systems/example/mydb.py, faults: partition, expect: invalid}
  - {name: mydb-strict-valid, system: control/systems/example/mydb.py, system_options: {strict: true}, faults: "partition,kill,pause", expect: valid}
  - {name: mydb-strict-power-invalid, system: control/systems/example/mydb.py, system_options: {strict: true}, faults: power, expect: invalid}
  - {name: etcd-valid, system: etcd, faults: "partition,kill,pause", expect: valid}
  - {name: etcd-set-valid, system: etcd, workload: set, faults: "partition,kill:minority-with-leader+minority-without-leader,pause", expect: valid}
  - {name: etcd-list-append-valid, system: etcd, workload: list-append, faults: "partition,kill,pause", expect: valid}
  - {name: etcd-leadership-valid, system: etcd, faults: "leadership,partition:isolate-leader", expect: valid}
  - {name: etcd-corrupt-valid, system: etcd, nodes: 3, rate: 50, faults: "corrupt:flip", expect: valid}
  - {name: etcd-lock-valid, system: etcd, workload: lock, faults: pause, expect: valid}
  - {name: etcd-lock-unfenced-invalid, system: etcd, time_limit: 20, workload: lock, workload_options: {fencing: false}, faults: pause, expect: invalid}
  - {name: etcd-watch-valid, system: etcd, time_limit: 20, workload: watch, faults: "partition,kill,pause", expect: valid}
  - {name: etcd-watch-now-invalid, system: etcd, time_limit: 20, workload: watch, workload_options: {resume: now}, faults: "partition,kill,pause", expect: invalid}
  # Of Debian's 3.4.23; etcd mended it in 3.4.25.
  - {name: etcd-watch-bookmark-invalid, system: etcd, time_limit: 5, workload: watch, workload_options: {resume: bookmark}, faults: none, expect: invalid}
  - {name: etcd-serializable-invalid, system: etcd, time_limit: 20, workload_options: {consistency: serializable}, faults: "partition,kill,pause", expect: invalid}
  # 3.5.0 to 3.5.2 may skip an entry of the log when they are killed.
  - {name: etcd-storm-invalid, system: etcd, system_options: {version: 3.5.1}, nodes: 3, concurrency: 1, time_limit: 60, fault_interval: 12, fault_quiet: 1, workload: rw-register, workload_options: &wide {keys: 100, micros: 100}, faults: &storm {restart-storm: {targets: [[n3]], up_ms: [300]}}, expect: invalid}
  - {name: etcd-storm-valid, system: etcd, system_options: {version: 3.4.16}, nodes: 3, concurrency: 1, time_limit: 60, fault_interval: 12, fault_quiet: 1, workload: rw-register, workload_options: *wide, faults: *storm, expect: valid}
  - {name: consul-valid, system: consul, nodes: 3, rate: 100, faults: "partition,kill,pause", expect: valid}
  - {name: consul-list-append-valid, system: consul, workload: list-append, nodes: 3, rate: 100, faults: "partition,kill", expect: valid}
  - {name: consul-stale-invalid, system: consul, workload_options: {consistency: stale}, nodes: 3, rate: 100, faults: none, expect: invalid}
  - {name: pysyncobj-stale-invalid, system: pysyncobj, nodes: 3, workload_options: {consistency: stale}, faults: partition, expect: invalid}
  - {name: pysyncobj-no-journal-invalid, system: pysyncobj, nodes: 3, system_options: {journal: false}, faults: "kill:all", expect: invalid}
  - name: pysyncobj-no-term-invalid
    expect: invalid
    system: pysyncobj
    system_options: {version: 0.3.14}
    nodes: 3
    time_limit: 22
    fault_plan: &kills  # docs/examples/pysyncobj-kills.yaml
      - {at_s: 1, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
      - {at_s: 3.5, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
      - {at_s: 6, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
      - {at_s: 8.5, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
      - {at_s: 11, hold_s: 7, kind: pause, options: {targets: [[n3]]}}
      - {at_s: 12, hold_s: 0.5, kind: kill, options: {targets: [[n1, n2]]}}
  # This control sometimes finds another bug: a follower never catches up (docs/track-record.md).
  - {name: pysyncobj-kills-valid, system: pysyncobj, nodes: 3, time_limit: 22, fault_plan: *kills, expect: valid}
  - name: redis-set-invalid
    expect: invalid
    system: redis
    workload: set
    nodes: 3
    time_limit: 18
    fault_plan: &cut-off  # longer than a failover takes, also a second attempt at it
      - {at_s: 2, hold_s: 14, kind: partition, options: {shapes: [isolate-leader]}}
  - {name: valkey-set-invalid, system: valkey, workload: set, nodes: 3, time_limit: 18, fault_plan: *cut-off, expect: invalid}
  - {name: valkey-upgrade-valid, system: valkey, system_options: {version: 9.0.3}, workload: set, nodes: 3, rate: 100, time_limit: 20, fault_interval: 5, faults: {upgrade: {to: [9.1.0], targets: [one]}}, expect: valid}
  # Each level of isolation shows what it allows, and nothing above it.
  - {name: postgres-serializable-valid, system: postgres, workload: list-append, faults: kill, expect: valid}
  - {name: postgres-repeatable-read-valid, system: postgres, system_options: {isolation: repeatable-read}, workload: list-append, workload_options: {level: strong-snapshot-isolation}, faults: kill, expect: valid}
  - {name: postgres-repeatable-read-invalid, system: postgres, system_options: {isolation: repeatable-read}, workload: list-append, workload_options: {level: serializable}, faults: kill, expect: invalid}
  - {name: postgres-read-committed-valid, system: postgres, system_options: {isolation: read-committed}, workload: list-append, workload_options: {level: strong-read-committed}, faults: kill, expect: valid}
  - {name: postgres-read-committed-invalid, system: postgres, system_options: {isolation: read-committed}, workload: list-append, workload_options: {level: snapshot-isolation}, faults: kill, expect: invalid}
  - {name: postgres-asynchronous-invalid, system: postgres, system_options: {synchronous-commit: false}, workload: set, faults: kill, expect: invalid}
  - {name: postgres-bookings-valid, system: postgres, workload: bookings, faults: kill, expect: valid}
  - {name: postgres-bookings-invalid, system: postgres, system_options: {isolation: repeatable-read}, workload: bookings, faults: kill, expect: invalid}
  - {name: postgres-compare-valid, system: postgres, workload: compare, faults: kill, expect: valid}
  # Messages are acknowledged before they are on a disk, unless the server flushes always.
  # After a power failure, the cluster needs about 8 s before it serves again.
  - {name: nats-valid, system: nats, workload: set, nodes: 3, faults: "partition,kill,pause", expect: valid}
  - {name: nats-power-invalid, system: nats, workload: set, nodes: 3, time_limit: 35, fault_quiet: 12, faults: "power:all", expect: invalid}
  - {name: nats-power-always-valid, system: nats, system_options: {sync: always}, workload: set, nodes: 3, time_limit: 35, fault_quiet: 12, faults: "power:all", expect: valid}
  - {name: nats-log-valid, system: nats, workload: log, nodes: 3, faults: "partition,kill,pause", expect: valid}
  - {name: nats-log-power-invalid, system: nats, workload: log, nodes: 3, rate: 100, time_limit: 35, fault_quiet: 12, faults: "power:all", expect: invalid}
  - {name: nats-log-power-always-valid, system: nats, system_options: {sync: always}, workload: log, nodes: 3, rate: 100, time_limit: 35, fault_quiet: 12, faults: "power:all", expect: valid}
  - {name: nats-upgrade-valid, system: nats, system_options: {version: 2.11.9}, workload: set, nodes: 3, rate: 50, time_limit: 20, fault_interval: 5, faults: {upgrade: {to: [2.12.1], targets: [majority]}}, expect: valid}
  - {name: zookeeper-valid, system: zookeeper, nodes: 3, rate: 100, faults: "partition,kill,pause", expect: valid}
  - {name: zookeeper-stale-invalid, system: zookeeper, nodes: 3, rate: 100, workload_options: {consistency: stale}, faults: partition, expect: invalid}
  - {name: mongodb-valid, system: mongodb, nodes: 3, faults: "partition,kill,pause", expect: valid}
  - {name: mongodb-snapshot-valid, system: mongodb, workload: list-append, workload_options: {level: strong-snapshot-isolation}, nodes: 3, faults: "partition,kill", expect: valid}
  - {name: mongodb-serializable-invalid, system: mongodb, workload: list-append, workload_options: {level: serializable}, nodes: 3, faults: "partition,kill", expect: invalid}
  - {name: mongodb-set-valid, system: mongodb, workload: set, nodes: 3, time_limit: 8, fault_plan: &old-primary [{at_s: 2, hold_s: 5, kind: partition, options: {shapes: [isolate-leader]}}], expect: valid}
  - {name: mongodb-set-invalid, system: mongodb, system_options: {majority-writes: false}, workload: set, nodes: 3, time_limit: 8, fault_plan: *old-primary, expect: invalid}
  - {name: mongodb-local-invalid, system: mongodb, system_options: {read-concern: local}, nodes: 3, rate: 500, time_limit: 8, fault_plan: *old-primary, expect: invalid}
  - {name: dqlite-set-valid, system: dqlite, workload: set, nodes: 3, rate: 100, faults: "partition,kill,pause", expect: valid}
  - {name: dqlite-power-valid, system: dqlite, workload: set, nodes: 3, rate: 100, faults: power, expect: valid}
  - {name: dqlite-list-append-valid, system: dqlite, workload: list-append, workload_options: {level: serializable}, nodes: 3, rate: 100, faults: "partition,kill", expect: valid}
  - {name: dqlite-compare-valid, system: dqlite, workload: compare, nodes: 3, rate: 50, faults: kill, expect: valid}
  # A deposed leader answers reads only while nobody asks it to write.
  - {name: dqlite-stale-invalid, system: dqlite, nodes: 3, rate: 30, concurrency: 15, op_timeout: 1, time_limit: 60, faults: {partition: {shapes: [isolate-leader], interval_s: 14, hold_s: 9}}, expect: invalid}
  - {name: patroni-invalid, system: patroni, workload: set, nodes: 3, rate: 50, time_limit: 18, fault_plan: *cut-off, expect: invalid}
  - {name: patroni-synchronous-valid, system: patroni, system_options: {synchronous-mode: true}, workload: set, nodes: 3, rate: 50, time_limit: 18, fault_plan: *cut-off, expect: valid}
  - {name: patroni-compare-invalid, system: patroni, workload: compare, nodes: 3, rate: 50, time_limit: 18, fault_plan: *cut-off, expect: invalid}
  - {name: patroni-compare-synchronous-valid, system: patroni, system_options: {synchronous-mode: true}, workload: compare, nodes: 3, rate: 50, time_limit: 18, fault_plan: *cut-off, expect: valid}
  - {name: galera-stale-invalid, system: galera, nodes: 3, rate: 2000, concurrency: 30, time_limit: 20, faults: none, expect: invalid}
  - {name: galera-sync-wait-valid, system: galera, system_options: {sync-wait: 1}, nodes: 3, rate: 2000, concurrency: 30, time_limit: 20, faults: none, expect: valid}
  - {name: galera-flush-invalid, system: galera, system_options: {flush: 0}, workload: set, workload_options: {level: eventual}, nodes: 3, rate: 100, time_limit: 15, fault_plan: &all-die [{at_s: 3, hold_s: 0.5, kind: kill, options: {targets: [all]}}], expect: invalid}
  - {name: galera-flush-valid, system: galera, workload: set, workload_options: {level: eventual}, nodes: 3, rate: 100, time_limit: 15, fault_plan: *all-die, expect: valid}
  - {name: galera-compare-invalid, system: galera, system_options: {flush: 0}, workload: compare, nodes: 3, rate: 100, time_limit: 5, fault_plan: *all-die, expect: invalid}
  - {name: galera-compare-valid, system: galera, workload: compare, nodes: 3, rate: 100, time_limit: 15, fault_plan: *all-die, expect: valid}
  - {name: galera-bookings-invalid, system: galera, system_options: &strictest {isolation: serializable, sync-wait: 7}, workload: bookings, nodes: 3, rate: 100, time_limit: 5, faults: none, expect: invalid}
  - {name: galera-bookings-alone-valid, system: galera, system_options: *strictest, workload: bookings, nodes: 1, rate: 100, time_limit: 5, faults: none, expect: valid}
  # Only with `before` does a primary that is cut off, or a secondary, give no old answers.
  - {name: mysql-invalid, system: mysql, nodes: 3, rate: 200, time_limit: 16, fault_plan: &until-expelled [{at_s: 2, hold_s: 13, kind: partition, options: {shapes: [isolate-leader]}}], expect: invalid}
  - {name: mysql-after-invalid, system: mysql, system_options: {group-consistency: after}, nodes: 3, rate: 200, time_limit: 16, fault_plan: *until-expelled, expect: invalid}
  - {name: mysql-before-valid, system: mysql, system_options: {group-consistency: before}, workload_options: {consistency: stale}, nodes: 3, rate: 200, time_limit: 16, fault_plan: *until-expelled, expect: valid}
  - {name: mysql-secondary-invalid, system: mysql, workload_options: {consistency: stale}, nodes: 3, rate: 200, time_limit: 30, faults: none, expect: invalid}
  - {name: mysql-secondary-after-invalid, system: mysql, system_options: {group-consistency: after}, workload_options: {consistency: stale}, nodes: 3, rate: 200, time_limit: 30, faults: none, expect: invalid}
  - {name: mysql-set-valid, system: mysql, workload: set, workload_options: {level: eventual}, nodes: 3, rate: 200, time_limit: 40, fault_interval: 10, faults: "partition,kill", expect: valid}
  - {name: mysql-list-append-valid, system: mysql, system_options: {isolation: serializable}, workload: list-append, workload_options: {level: serializable}, nodes: 3, rate: 200, time_limit: 40, fault_interval: 10, faults: "partition,kill", expect: valid}
  - {name: rabbitmq-mirrored-invalid, system: rabbitmq, system_options: {queues: mirrored, partition-handling: autoheal}, nodes: 3, rate: 50, time_limit: 18, workload: messages, fault_plan: &cut-one [{at_s: 2, hold_s: 14, kind: partition, options: {shapes: [isolate-one]}}], expect: invalid}
  - {name: rabbitmq-quorum-valid, system: rabbitmq, nodes: 3, rate: 50, time_limit: 18, workload: messages, fault_plan: *cut-one, expect: valid}
