# labrys 0.3.0, format 1
name: set-up
env: sim
nodes: 1
hosts: []
system: /srv/hosts.py
system_options: {}
bug: null
workload: client
workload_options:
  grow_to: 10
faults:
- kill
fault_timing: application
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
fault_rounds: 2
time_limit: 20.0
rate: 20.0
concurrency: 3
op_timeout: 2.0
seed: 1
setup_seed: 2
check_timeout: 300.0
check_memory: 4096
native: true
