"""Cuts, delays and filters the traffic between real nodes."""
