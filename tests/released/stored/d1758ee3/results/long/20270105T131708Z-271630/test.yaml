# labrys 0.5.0, format 1
name: long
env: sim
nodes: 3
hosts: []
system: raftkv
system_options: {}
bug: null
workload: register
workload_options: {}
faults:
  pause:
    targets:
    - all
fault_interval: 1.0
fault_quiet: null
faults_at_once: null
time_limit: 3.0
rate: 30.0
concurrency: 4
op_timeout: 2.0
seed: 271630
check_timeout: 300.0
check_memory: 4096
