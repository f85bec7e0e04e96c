# labrys 0.3.0, format 1
name: log-file
env: sim
nodes: 1
hosts: []
system: /srv/filed.py
system_options:
  habit: complains-in-file
bug: null
workload: client
workload_options: {}
faults: []
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
time_limit: 1.0
rate: 20.0
concurrency: 3
op_timeout: 2.0
seed: 1
check_timeout: 300.0
check_memory: 4096
