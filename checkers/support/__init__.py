"""Small algorithms that several checkers share."""
