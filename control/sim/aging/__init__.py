"""Lets hours pass in a simulation, for the fault `age`."""
