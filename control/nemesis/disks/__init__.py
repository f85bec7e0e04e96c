"""A file system under the data of a node that can fail like a real disk."""
