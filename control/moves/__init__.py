"""Plays moves on simulated and real nodes; `nemesis.timing.moves.moves` explains the idea."""
