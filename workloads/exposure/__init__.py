"""Makes workloads expose losses, and the flaws that only unusual operations or a load show."""
