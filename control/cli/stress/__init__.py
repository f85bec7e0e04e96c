"""`labrys stress`: throughput and recovery of three nodes on loopback."""
