# labrys 0.2.0, format 1
name: rw-register
env: sim
nodes: 3
hosts: []
system: raftkv
system_options: {}
bug: null
workload: rw-register
workload_options: {}
faults:
- partition
- power
fault_interval: 0.5
fault_quiet: null
faults_at_once: null
time_limit: 2.0
rate: 20.0
concurrency: 3
op_timeout: 2.0
seed: 1
check_timeout: 300.0
check_memory: 4096
