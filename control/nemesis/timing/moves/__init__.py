"""What a move is, and how lists of moves are drawn."""
