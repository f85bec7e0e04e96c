"""Saves a simulated system after its set-up, so that many runs can continue from that moment."""
