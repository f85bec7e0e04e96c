"""What a simulated program gets from its kernel: sockets and files."""
