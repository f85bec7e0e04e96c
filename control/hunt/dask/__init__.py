"""Runs seeds on the workers of a Dask cluster."""
