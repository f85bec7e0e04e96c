"""Decides which seeds a hunt tries, and which of their failures are new."""
