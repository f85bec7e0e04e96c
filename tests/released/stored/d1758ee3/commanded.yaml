env: sim
system: ./tidy.py
seed: 1
regression: true
moves:
- {writes: 3, commands: [sweep]}
- {restart: kill, commands: [sweep], commands_first: true, read_last: true}
