# Transactions on one key begin while others commit, and threads are delayed where they synchronize.
workload: append
workload_options: {threads_per_key: 3}
concurrency: 3
rate: 2000
time_limit: 8
stall_every: 100000
seed: 2
