"""What a command shows only on a terminal."""
