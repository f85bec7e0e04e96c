"""Simulated containers: nodes on the native kernel whose root is an image.

`labrys.control.spec.compose` says what to run. This package does what Docker and compose would do.
"""
