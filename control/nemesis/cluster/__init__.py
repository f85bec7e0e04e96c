"""Changes of leader, members and versions."""
