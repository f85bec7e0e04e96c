"""The command line, and the commands that are too small for a folder of their own."""
