# labrys 0.3.0, format 1
name: confined
env: sim
nodes: 1
hosts: []
system: /srv/filed.py
system_options: {}
bug: null
workload: client
workload_options: {}
faults:
  clean-up:
    read_only: true
fault_timing: cluster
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
