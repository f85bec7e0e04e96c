"""From a history, stored or growing, to its verdict."""
