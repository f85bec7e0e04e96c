env: sim
system: ./tidy.py
workload: read-write
workload_options: {level: eventual, cas: true}
faults: {sweep: {every_writes: 5}}
patient_timeout: 5
time_limit: 2
rate: 30
concurrency: 3
seed: 1
