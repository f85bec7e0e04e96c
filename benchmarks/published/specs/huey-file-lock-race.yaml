# Many clients compete for one lock while threads are stalled at system calls.
workload: append
workload_options: {threads_per_key: 8}
concurrency: 8
rate: 1000
time_limit: 1
preempt_every: 3
stall_every: 200
seed: 1
