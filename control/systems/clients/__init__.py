"""Support for clients that use HTTP or that are separate programs."""
