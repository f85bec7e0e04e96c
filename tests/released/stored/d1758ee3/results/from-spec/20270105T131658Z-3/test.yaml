# labrys 0.5.0, format 1
name: from-spec
env: sim
nodes: 3
hosts: []
system: raftkv
system_options: {}
bug: null
workload: set
workload_options: {}
faults:
  kill:
    targets:
    - leader
    interval_s: 0.5
    hold_s: 0.3
  delay: {}
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
time_limit: 3.0
rate: 30.0
concurrency: 4
op_timeout: 2.0
seed: 3
check_timeout: 300.0
check_memory: 4096
