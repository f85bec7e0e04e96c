# labrys 0.4.0, format 1
name: stale
env: sim
nodes: 3
hosts: []
system: raftkv
system_options: {}
bug: stale-read
workload: register
workload_options: {}
faults:
- partition
fault_interval: 0.5
fault_quiet: null
faults_at_once: null
time_limit: 4.0
rate: 30.0
concurrency: 4
op_timeout: 2.0
seed: 608512
check_timeout: 300.0
check_memory: 4096
