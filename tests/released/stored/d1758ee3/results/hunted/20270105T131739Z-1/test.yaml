# labrys 0.5.0, format 1
name: hunted
env: sim
nodes: 1
hosts: []
system: /srv/tidy.py
system_options:
  habit: forgets
bug: null
workload: register
workload_options:
  ops_per_key: 40
  threads_per_key: 8
faults:
  sweep:
    weight: 12
    optional: true
    read_only: true
  kill: {}
fault_timing: application
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
fault_rounds: 13
time_limit: 900.0
rate: 20.0
concurrency: 8
op_timeout: 2.0
patient_timeout: 15.0
seed: 1
check_timeout: 300.0
check_memory: 4096
