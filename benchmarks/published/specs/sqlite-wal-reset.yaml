# Several connections commit and checkpoint while threads are delayed at system calls.
workload: append
rate: 1000
time_limit: 4
cores: 4
preempt_every: 3
stall_every: 100000
seed: 1
