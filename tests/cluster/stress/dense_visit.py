"""Enters each named namespace in turn, and prints as JSON what does not work there.

usage: dense_visit.py NAME ADDRESS4 ADDRESS6 NAMESPACE...

NAME must resolve to ADDRESS4. Port 9 must refuse connections at both addresses and at the default
gateway, which shows that packets pass in both directions.
"""

import ctypes
import json
import os
import socket
import struct
import sys

CLONE_NEWNET = 0x40000000
SECONDS = 3
MAX_FAULTS = 5


def enter(namespace):
    descriptor = os.open(f"/run/netns/{namespace}", os.O_RDONLY)
    if ctypes.CDLL(None, use_errno=True).setns(descriptor, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")
    os.close(descriptor)


def resolve(name):
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(SECONDS)
        client.sendto(struct.pack("!6H", 1, 0x100, 1, 0, 0, 0) + labels + b"\0\0\1\0\1",
                      ("127.0.0.11", 53))
        return socket.inet_ntoa(client.recv(512)[-4:])


def gateway():
    with open("/proc/thread-self/net/route", encoding="ascii") as routes:
        for row in map(str.split, routes):
            if row[1] == "00000000":
                return socket.inet_ntoa(struct.pack("=I", int(row[2], 16)))
    raise OSError("no default route")


def knock(address):
    try:
        socket.create_connection((address, 9), SECONDS).close()
    except ConnectionRefusedError:
        return
    except OSError as error:
        raise OSError(f"{address}: {error}") from error


def main(name, address4, address6, *namespaces):
    faults = {}
    for namespace in namespaces:
        try:
            enter(namespace)
            if (answer := resolve(name)) != address4:
                raise OSError(f"{name} resolves to {answer}")
            for address in (address4, address6, gateway()):
                knock(address)
        except OSError as error:
            faults[namespace] = str(error)
        if len(faults) == MAX_FAULTS:
            break
    print(json.dumps(faults))


if __name__ == "__main__":
    main(*sys.argv[1:])
