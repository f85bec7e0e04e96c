"""A service that sells seats, each of them once, and keeps them in the store."""

from labrys.system import DefiniteError, IndefiniteError, KeyValue

FREE = "free"
ATTEMPTS = 3


class Seats:
    """Sells seats. The names of customers are unique."""

    def __init__(self, store: KeyValue) -> None:
        self._store = store

    def offer(self, seat: str) -> None:
        """Put a seat up for sale."""
        self._store.put(seat, FREE)

    def holder(self, seat: str) -> str:
        """Return the name of the customer who has the seat, or `free`."""
        return self._store.get(seat)

    def sell(self, seat: str, name: str) -> bool:
        """Sell a seat; return False if it is taken."""
        for _ in range(ATTEMPTS):
            try:
                self._store.cas(seat, FREE, name)
            except IndefiniteError:
                continue  # no answer: try again
            except DefiniteError as error:
                if error.code != "mismatch":
                    raise
                return False
            return True
        raise IndefiniteError("no-answer")


class CarefulSeats(Seats):
    """Also checks whether an earlier attempt without an answer succeeded."""

    def sell(self, seat: str, name: str) -> bool:
        """Sell a seat; return False if another customer has it."""
        return super().sell(seat, name) or self.holder(seat) == name
