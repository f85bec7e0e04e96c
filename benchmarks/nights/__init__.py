"""How well regression tests, headlines and nightly suites serve a project over time."""
