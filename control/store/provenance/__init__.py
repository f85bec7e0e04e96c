"""Records which files and which commit a run tested."""
