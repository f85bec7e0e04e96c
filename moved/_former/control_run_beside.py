"""What `labrys.control.run.beside` had."""

from labrys.control.judging.live import Beside, print_first_violation

__all__ = ["Beside", "print_first_violation"]
