# labrys 0.2.0, format 1
name: maelstrom-echo
env: local
nodes: 2
hosts: []
system: maelstrom
system_options:
  bin: python3
  args: /srv/echo.py
bug: null
workload: maelstrom-echo
workload_options: {}
faults: []
fault_interval: 0.5
fault_quiet: null
faults_at_once: null
time_limit: 1.0
rate: 10.0
concurrency: 2
op_timeout: 5.0
seed: 1
check_timeout: 300.0
check_memory: 4096
