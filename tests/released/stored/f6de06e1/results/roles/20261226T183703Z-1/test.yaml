# labrys 0.2.0, format 1
name: roles
env: sim
nodes: 3
roles:
  database: 1
  app: 2
hosts: []
system: /srv/tiers.py
system_options: {}
bug: null
workload: read-write
workload_options: {}
faults:
  kill:
    targets:
    - database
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
native: true
