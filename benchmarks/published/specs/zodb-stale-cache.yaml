# Transactions on a key begin while others commit, and threads are delayed where they synchronize.
workload: append
workload_options: {threads_per_key: 3}
concurrency: 3
rate: 150
time_limit: 60
stall_every: 100000
seed: 1
