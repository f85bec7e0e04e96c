"""`python -m labrys`: the command `labrys`, where it is not on the path."""

from labrys.control.cli.main import main

main()
