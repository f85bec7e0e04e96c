"""What the benchmarks that hunt bugs share."""
