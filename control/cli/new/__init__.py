"""`labrys new`: the files to start from."""
