# Clients replace a document with one of another length while others read it.
workload: read-write
workload_options: {threads_per_key: 8}
concurrency: 8
rate: 4000
time_limit: 2
stall_every: 100000
seed: 1
