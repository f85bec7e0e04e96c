"""Real, published bugs that `labrys hunt` should find. See README.md."""
