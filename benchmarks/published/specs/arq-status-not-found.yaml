# A slow network lets a job end between the commands that read its status.
rate: 100
time_limit: 4
seed: 1
fault_plan:
- {at_s: 0.1, hold_s: 3.8, kind: delay, options: {targets: [app], delay_ms: [40]}}
