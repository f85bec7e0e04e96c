"""Runs and observes a simulated program, whichever guest it uses."""
