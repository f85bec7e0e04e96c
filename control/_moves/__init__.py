"""Plays moves on simulated and real nodes; `nemesis._timing.moves` explains the idea."""
