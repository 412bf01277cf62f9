#!/usr/bin/env python3
"""A server that tells each client its address, and a client for it.

  serve PORT...               TCP and UDP, IPv4 and IPv6; prints "ready"
  ask SOURCE ADDRESS:PORT...  prints {"ADDRESS:PORT/PROTOCOL": what the server saw, or the error};
                              an empty SOURCE lets the kernel choose
"""
import json
import select
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
TIMEOUT_SECONDS = 2


def listen(port, kind):
    server = socket.socket(socket.AF_INET6, kind)
    server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    server.bind(("::", int(port)))
    if kind == socket.SOCK_STREAM:
        server.listen(64)
    return server


def serve(*ports):
    servers = [listen(port, kind) for port in ports for kind in KINDS.values()]
    print("ready", flush=True)
    while True:
        for server in select.select(servers, [], [])[0]:
            try:
                if server.type == socket.SOCK_DGRAM:
                    _, peer = server.recvfrom(16)
                    server.sendto(peer[0].encode(), peer)
                else:
                    connection, peer = server.accept()
                    with connection:
                        connection.sendall(peer[0].encode())
            except OSError as error:
                print(error, file=sys.stderr)


def ask_one(source, target):
    place, protocol = target.split("/")
    address, port = place.rsplit(":", 1)
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family, KINDS[protocol]) as client:
        client.settimeout(TIMEOUT_SECONDS)
        try:
            client.bind((source, 0))
            client.connect((address, int(port)))
            if protocol == "udp":
                client.send(b"?")
            return client.recv(64).decode().removeprefix("::ffff:") or "error: closed"
        except OSError as error:
            return f"error: {error}"


def ask(source, *places):
    targets = [f"{place}/{protocol}" for place in places for protocol in KINDS]
    with ThreadPoolExecutor(len(targets)) as pool:
        answers = pool.map(lambda target: ask_one(source, target), targets)
    print(json.dumps(dict(zip(targets, answers))))


if __name__ == "__main__":
    {"serve": serve, "ask": ask}[sys.argv[1]](*sys.argv[2:])
