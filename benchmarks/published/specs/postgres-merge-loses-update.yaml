# Many clients update the same row at once, while server processes are delayed.
workload: append
workload_options: {threads_per_key: 20}
concurrency: 20
rate: 4000
time_limit: 1
preempt_every: 3
stall_every: 100000
seed: 1
