# A power failure tears the last log entry, and a kill follows after more writes.
workload: append
rate: 50
time_limit: 5
seed: 1
fault_plan:
- {at_s: 0.5, hold_s: 0.1, kind: power, options: {at: [file], matching: before flush.*across sectors, unsynced: [always-tear]}}
- {at_s: 4, hold_s: 0.1, kind: kill, options: {at: [time]}}
