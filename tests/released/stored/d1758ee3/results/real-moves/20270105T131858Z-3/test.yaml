# labrys 0.5.0, format 1
name: real-moves
env: netns
nodes: 1
hosts: []
system: /srv/tidy.py
system_options: {}
bug: null
workload: register
workload_options: {}
faults:
- kill
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
moves: 2
time_limit: 60.0
rate: 200.0
concurrency: 1
op_timeout: 2.0
seed: 3
check_timeout: 300.0
check_memory: 4096
