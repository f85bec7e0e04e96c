# labrys 0.2.0, format 1
name: power
env: sim
nodes: 2
hosts: []
system: /srv/mydb.py
system_options: {}
bug: null
workload: register
workload_options: {}
faults:
  power:
    targets:
    - all
    unsynced:
    - lose
fault_interval: 0.5
fault_quiet: null
faults_at_once: null
time_limit: 2.0
rate: 15.0
concurrency: 2
op_timeout: 2.0
seed: 1
check_timeout: 300.0
check_memory: 4096
