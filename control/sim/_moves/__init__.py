"""Plays moves in the simulation; `labrys.control.nemesis._timing.moves` explains the idea."""
