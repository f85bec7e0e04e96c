"""The figures of a suite's tests across nights: their limits, usual ranges and charts."""
