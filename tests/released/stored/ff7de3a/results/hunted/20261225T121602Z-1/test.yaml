# labrys 0.2.0, format 1
name: hunted
env: sim
nodes: 3
hosts: []
system: raftkv
system_options: {}
bug: stale-read
workload: register
workload_options: {}
faults: []
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
time_limit: 0.03
rate: 200.0
concurrency: 2
op_timeout: 2.0
seed: 1
check_timeout: 300.0
check_memory: 4096
no_invariants: true
operations:
- {at_s: 0.01, worker: 1, f: write, key: k0, value: 4}
- {at_s: 0.02, worker: 0, f: read, key: k0}
