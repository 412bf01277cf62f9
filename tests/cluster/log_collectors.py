"""Log collectors that listen in a lab host's namespaces, and the decoders of their messages."""
import io
import os
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from ctypes import CDLL, get_errno

from lab import COMMAND_SECONDS

CLONE_NEWNET = 0x40000000


def bound(netns, kind, port=0):
    """Returns a socket on the loopback interface of a network namespace. It does not listen yet."""
    def create():
        with open(netns, "rb") as namespace:
            if CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(get_errno(), os.strerror(get_errno()))
        return socket.socket(socket.AF_INET, kind)

    with ThreadPoolExecutor(1) as thread:
        server = thread.submit(create).result()
    server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    server.settimeout(COMMAND_SECONDS)
    server.bind(("127.0.0.1", port))
    return server


def unpack(stream):
    """Reads one MessagePack value. An EventTime becomes a pair of seconds and nanoseconds."""
    def number(form):
        return struct.unpack(form, stream.read(struct.calcsize(form)))

    kind = number("B")[0]
    if kind >> 4 == 9:
        return [unpack(stream) for _ in range(kind & 15)]
    if kind == 0xdf:
        return {unpack(stream): unpack(stream) for _ in range(number(">I")[0])}
    if kind == 0xdb:
        return stream.read(number(">I")[0]).decode()
    return {0xce: lambda: number(">I")[0], 0xd7: lambda: number(">xII")}[kind]()


def journal_fields(datagram):
    stream, fields = io.BytesIO(datagram), {}
    while line := stream.readline()[:-1]:
        key, equals, value = line.partition(b"=")
        if not equals:
            value = stream.read(struct.unpack("<Q", stream.read(8))[0] + 1)[:-1]
        fields[key.decode()] = value.decode()
    return fields
