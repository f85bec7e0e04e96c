seed: 1
test: {system: ../tidy.py, env: sim, time_limit: 3, rate: 30, faults: kill, fault_interval: 0.5}
include:
  - {name: forgetful, system_options: {habit: forgets}}
