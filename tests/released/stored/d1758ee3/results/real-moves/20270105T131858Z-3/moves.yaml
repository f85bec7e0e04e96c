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
time_limit: 60.0
rate: 200.0
concurrency: 1
op_timeout: 2.0
seed: 3
check_timeout: 300.0
check_memory: 4096
moves:
- {pivot: leader, swap: false, writes: 20, read_last: true, until_sent: 11, draw: 754030}
- {pivot: leader, restart: kill, swap: false, read_first: true, read_last: true, hasty: true, draw: 402367}
