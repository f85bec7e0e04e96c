# labrys 0.2.0, format 1
name: asserts
env: sim
nodes: 1
hosts: []
system: /srv/db.py
system_options:
  habit: warms-up
bug: null
workload: register
workload_options: {}
faults: []
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
time_limit: 1.0
rate: 30.0
concurrency: 2
op_timeout: 2.0
seed: 1
check_timeout: 300.0
check_memory: 4096
