# The service is delayed, so that a message arrives just as a consumer's wait ends.
workload: messages
concurrency: 20
rate: 300
time_limit: 4
stall_every: 200
seed: 1
