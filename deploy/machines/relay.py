"""Passes each connection of some listening sockets to a port or a Unix socket in a machine.

usage: relay.py CLUSTER MACHINE DESCRIPTOR=PORT|PATH...
"""
import socket
import sys
import threading

from failure import Failure
from machine import Machine
from splice import splice
from workspace import Workspace

MAX_CONNECTIONS = 200  # Each takes three descriptors. Further clients wait in the backlog.
CONNECT_SECONDS = 30


def carry(client: socket.socket, machine: Machine, target: str, slots: threading.Semaphore) -> None:
    try:
        call = machine.call(CONNECT_SECONDS, if_paused=True)
        try:
            call.begin({"connect": target, "address": machine.address})
            splice(client, call.connection)
        finally:
            call.close()
    except (Failure, OSError):
        pass  # The client sees its connection end.
    finally:
        client.close()
        slots.release()


def serve(listener: socket.socket, machine: Machine, target: str,
          slots: threading.Semaphore) -> None:
    while slots.acquire():
        client, _ = listener.accept()
        threading.Thread(target=carry, args=(client, machine, target, slots)).start()


def main(cluster: str, name: str, *routes: str) -> None:
    machine = Machine(Workspace(cluster), name)
    slots = threading.Semaphore(MAX_CONNECTIONS)
    threads = []
    for route in routes:
        descriptor, _, target = route.partition("=")
        listener = socket.socket(fileno=int(descriptor))
        threads.append(threading.Thread(target=serve, args=(listener, machine, target, slots)))
        threads[-1].start()
    for thread in threads:
        thread.join()


if __name__ == "__main__":
    main(*sys.argv[1:])
