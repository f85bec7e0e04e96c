# labrys 0.5.0, format 1
name: commanded
env: sim
nodes: 1
hosts: []
system: /srv/tidy.py
system_options: {}
bug: null
workload: register
workload_options: {}
faults:
- kill
- sweep
fault_interval: 5.0
fault_quiet: null
faults_at_once: null
time_limit: 60.0
rate: 200.0
concurrency: 10
op_timeout: 2.0
seed: 1
check_timeout: 300.0
check_memory: 4096
regression: true
moves:
- {writes: 3, commands: [sweep]}
- {restart: kill, commands: [sweep], commands_first: true, read_last: true}
