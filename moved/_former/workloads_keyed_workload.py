"""What `labrys.workloads.keyed_workload` had."""

FINAL_KEYS_MAX = 2_000
