"""The scripts, styles and frame of the page."""
