"""The databases that labrys knows by name."""
