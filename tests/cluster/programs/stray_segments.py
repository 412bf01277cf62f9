#!/usr/bin/env python3
"""TCP connections whose two ends each send one segment far behind the window and one far ahead.

  serve PORT           IPv4 and IPv6; prints "ready"
  ask ADDRESS:PORT...  prints {"ADDRESS:PORT": "survived", or the error}
"""
import json
import socket
import struct
import sys
import threading

from inject import checksum

TCP_REPAIR, TCP_REPAIR_QUEUE, TCP_QUEUE_SEQ, RECEIVE_QUEUE, SEND_QUEUE = 19, 20, 21, 1, 2
FAR = 1 << 29
TIMEOUT_SECONDS = 10


def sequence_numbers(connection):
    """Returns the next number that the connection sends, and the next one that it expects."""
    numbers = []
    connection.setsockopt(socket.SOL_TCP, TCP_REPAIR, 1)
    for queue in (SEND_QUEUE, RECEIVE_QUEUE):
        connection.setsockopt(socket.SOL_TCP, TCP_REPAIR_QUEUE, queue)
        numbers.append(connection.getsockopt(socket.SOL_TCP, TCP_QUEUE_SEQ) % 2**32)
    connection.setsockopt(socket.SOL_TCP, TCP_REPAIR, -1)
    return numbers


def send_strays(connection):
    ends = (connection.getsockname(), connection.getpeername())
    source, target = (end[0].removeprefix("::ffff:") for end in ends)
    family = socket.AF_INET6 if ":" in target else socket.AF_INET
    addresses = socket.inet_pton(family, source) + socket.inet_pton(family, target)
    sent, expected = sequence_numbers(connection)
    with socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
        # The mark routes a task's replies to the routing mesh.
        mark = connection.getsockopt(socket.SOL_SOCKET, socket.SO_MARK)
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, mark)
        raw.bind((source, 0))
        for number in (sent - FAR, sent + FAR):
            head = struct.pack("!HHIIBBH", ends[0][1], ends[1][1], number % 2**32, expected,
                               5 << 4, 0x10, 500)
            rest = bytes(2 + 100)
            pseudo = addresses + struct.pack("!HH", socket.IPPROTO_TCP, len(head + rest) + 2)
            raw.sendto(head + struct.pack("!H", checksum(pseudo + head + rest)) + rest, (target, 0))


def answer(connection):
    with connection:
        while request := connection.recv(1):
            if request == b"s":
                send_strays(connection)
            connection.sendall(request)


def serve(port):
    server = socket.create_server(("::", int(port)), family=socket.AF_INET6, dualstack_ipv6=True)
    print("ready", flush=True)
    while True:
        threading.Thread(target=answer, args=(server.accept()[0],)).start()


def ask_one(place):
    try:
        with socket.create_connection(place.rsplit(":", 1), TIMEOUT_SECONDS) as connection:
            # A reset is valid only until the next byte, so each end's strays get two round trips.
            for request in (b".", b"c", b".", b"s", b".", b"."):
                if request == b"c":
                    send_strays(connection)
                connection.sendall(request)
                if connection.recv(1) != request:
                    return "error: closed"
    except OSError as error:
        return f"error: {error}"
    return "survived"


def ask(*places):
    print(json.dumps({place: ask_one(place) for place in places}))


if __name__ == "__main__":
    {"serve": serve, "ask": ask}[sys.argv[1]](*sys.argv[2:])
