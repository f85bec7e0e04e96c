name: list-append-partition-kill
env: sim
nodes: 3
hosts: []
system: raftkv
system_options: {}
bug: null
workload: list-append
workload_options: {}
faults: []
fault_interval: 0.6
fault_quiet: null
faults_at_once: null
time_limit: 3.0
rate: 30.0
concurrency: 4
op_timeout: 2.0
seed: 5
check_timeout: 300.0
check_memory: 4096
fault_plan:
- {at_s: 0.5, hold_s: 0.5, kind: partition, options: {shapes: [isolate-leader]}}
- {at_s: 1.4, hold_s: 0.4, kind: kill, options: {targets: [leader]}}
