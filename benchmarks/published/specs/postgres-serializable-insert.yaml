# Many short transactions insert and update the same new rows.
workload: list-append
workload_options: {updates_per_key: 4, keys: 3}
rate: 1000
time_limit: 2
seed: 1
