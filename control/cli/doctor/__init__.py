"""`labrys doctor`: what this machine supports, found out by trying it."""
