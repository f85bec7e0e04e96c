name: listed-moves
env: sim
nodes: 3
workload: append
seed: 1
regression: true
moves:
- {away: [partition]}
- {restart: lose, away: [partition]}
