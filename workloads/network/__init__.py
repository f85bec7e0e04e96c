"""The sockets and the HTTP connection of the built-in clients and of `JsonClient`."""
