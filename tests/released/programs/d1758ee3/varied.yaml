env: sim
system: ./tidy.py
system_options: {habit: forgets}
time_limit: 1
concurrency: 1
seed: 1
regression: true
variation_faults: [pause]
operations:
- {at_s: 0.1, worker: 0, f: write, key: k0, value: 1}
