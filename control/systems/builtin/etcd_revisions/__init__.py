"""The workload `revisions` and etcd's maintenance, written as a user's system file would be."""
