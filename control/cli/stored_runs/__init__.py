"""Lists, shows and exports stored runs."""
