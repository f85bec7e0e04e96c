"""Facts about the machine that runs labrys, which need not be Linux."""
