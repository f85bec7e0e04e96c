# labrys 0.5.0, format 1
name: swept
env: sim
nodes: 1
hosts: []
system: /srv/tidy.py
system_options: {}
bug: null
workload: read-write
workload_options:
  level: eventual
  cas: true
faults:
  sweep:
    every_writes: 5
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
time_limit: 2.0
rate: 30.0
concurrency: 3
op_timeout: 2.0
patient_timeout: 5.0
seed: 1
check_timeout: 300.0
check_memory: 4096
