"""`labrys check`: judges stored runs and history files."""
