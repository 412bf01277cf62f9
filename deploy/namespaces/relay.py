"""Passes each connection to a port of the outer machine's loopback address to a lab host.

usage: relay.py DIRECTORY OUTER HOST PORT NETNS ADDRESS

It prints the outer port, which the kernel picks if OUTER is 0, and goes on in the background.
DIRECTORY/OUTER then holds "HOST PORT PID". Each connection opens NETNS again, because a reboot
replaces the namespace.
"""
import contextlib
import ctypes
import os
import socket
import sys
import threading
from pathlib import Path

from splice import splice

LOOPBACK = "127.0.0.1"
CLONE_NEWNET = 0x40000000
MAX_CONNECTIONS = 200  # Each takes two descriptors. Further clients wait in the backlog.
CONNECT_SECONDS = 30
LIBC = ctypes.CDLL(None, use_errno=True)


def connect(netns: str, address: str, port: int) -> socket.socket:
    """Moves the calling thread into the host, where the port may be open on only one address."""
    with open(netns, "rb") as namespace:
        if LIBC.setns(namespace.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "setns")
    try:
        inner = socket.create_connection((LOOPBACK, port), CONNECT_SECONDS)
    except OSError:
        inner = socket.create_connection((address, port), CONNECT_SECONDS)
    inner.settimeout(None)
    return inner


def serve(listener: socket.socket, netns: str, address: str, port: int) -> None:
    slots = threading.Semaphore(MAX_CONNECTIONS)

    def carry(client: socket.socket) -> None:
        # After an error, the client sees its connection end.
        with client, contextlib.suppress(OSError), connect(netns, address, port) as inner:
            splice(client, inner)
        slots.release()

    while slots.acquire():
        threading.Thread(target=carry, args=(listener.accept()[0],)).start()


def main(directory: str, outer: str, host: str, port: str, netns: str, address: str) -> None:
    try:
        listener = socket.create_server((LOOPBACK, int(outer)), backlog=socket.SOMAXCONN)
    except OSError as error:
        sys.exit(f"lab: cannot listen on {LOOPBACK}:{outer}: {os.strerror(error.errno or 0)}; "
                 f"let the kernel pick a port: deploy/lab forward {host} 0:{port}")
    if child := os.fork():
        outer = str(listener.getsockname()[1])
        Path(directory, outer).write_text(f"{host} {port} {child}\n")
        print(outer)
        return
    os.setsid()
    os.chdir("/")
    for stream in range(3):
        os.dup2(os.open(os.devnull, os.O_RDWR), stream)
    serve(listener, netns, address, int(port))


if __name__ == "__main__":
    main(*sys.argv[1:])
