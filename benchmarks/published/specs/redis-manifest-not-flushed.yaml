# The power fails after the log was rewritten, on a file system that needs directories flushed.
workload: append
rate: 200
time_limit: 6
fault_interval: 0.3
fault_quiet: 2.5
seed: 1
faults: {power: {at: [time], unsynced: [lose], names: posix}}
