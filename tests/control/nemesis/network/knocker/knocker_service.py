"""Keeps connecting to its peers, and logs how each attempt has ended."""

import errno
import socket
import sys
import threading
import time


def knock(name, address):
    while True:
        try:
            socket.create_connection((address, 8000), timeout=0.5).close()
        except OSError as error:
            sys.stdout.write(f"{name}: {errno.errorcode.get(error.errno, 'timeout')}\n")
            sys.stdout.flush()
        time.sleep(0.2)


server = socket.create_server(("", 8000))
for peer in sys.argv[1:]:
    threading.Thread(target=knock, args=peer.split("="), daemon=True).start()
while True:
    server.accept()[0].close()
