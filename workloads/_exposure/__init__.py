"""Makes the register workloads expose losses, and the flaws that only unusual operations show."""
