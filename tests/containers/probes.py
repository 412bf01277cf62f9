"""Clients and servers in many network namespaces, all served by the calling thread.

A socket belongs to the namespace in which it was created, so no probe needs a process. A server
answers each request with the name of its place and with the client's address.
"""
import contextlib
import ctypes
import functools
import os
import select
import socket
import struct
import time
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNET = 0x40000000
PORT, PRIVATE_PORT = 80, 81  # Only the first is ever published.
EXTERNAL_NAME = "outside.test"
A, PTR, AAAA = 1, 12, 28
SECRET = b"314159265358979\n"  # capture.py counts the frames that have such a line.
# The rest of the probes count as dropped after this long without any packet. A resolver and a
# proxy are processes, which a busy machine can delay, so their clients wait longer.
QUIET_SECONDS, PROCESS_SECONDS = 0.3, 1.5
ROUND_SECONDS = 60


class Probe(NamedTuple):
    source: str
    protocol: str  # tcp or udp
    address: str
    port: int
    request: bytes = b"hello"
    mark: int = 0


def dns_query(name: str, kind: int) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack("!6H", 1, 0x100, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, kind, 1)


def read_name(message: bytes, at: int) -> tuple[str, int]:
    """Returns the DNS name at this offset, and the offset after it."""
    labels = []
    while 0 < message[at] < 0xc0:
        labels.append(message[at + 1:at + 1 + message[at]].decode())
        at += 1 + message[at]
    if message[at]:
        labels.append(read_name(message, int.from_bytes(message[at:at + 2]) & 0x3fff)[0])
        at += 1
    return ".".join(labels), at + 1


def dns_answers(message: bytes) -> list[str]:
    answers: list[str] = []
    if count := int.from_bytes(message[6:8]):
        at = read_name(message, 12)[1] + 4
    for _ in range(count):
        at = read_name(message, at)[1] + 10
        kind, _, _, size = struct.unpack("!HHIH", message[at - 10:at])
        answers.append(read_name(message, at)[0] if kind == PTR else socket.inet_ntop(
            socket.AF_INET if kind == A else socket.AF_INET6, message[at:at + size]))
        at += size
    return answers


def upstream_response(query: bytes, address: str) -> bytes:
    name, end = read_name(query, 12)
    known = name.lower() == EXTERNAL_NAME
    count = int(known and int.from_bytes(query[end:end + 2]) == A)
    record = struct.pack("!HHHIH", 0xc00c, A, 1, 60, 4) + socket.inet_aton(address)
    header = struct.pack("!5H", 0x8180 if known else 0x8183, 1, count, 0, 0)
    return query[:2] + header + query[12:end + 4] + record * count


def enter(descriptor: int) -> None:
    if LIBC.setns(descriptor, CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "setns")


class Prober:
    def __init__(self) -> None:
        self.home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self.places: dict[str, int] = {}
        self.sockets: dict[socket.socket, str] = {}
        self.poll = select.epoll()
        self.handlers: dict[int, Callable[[], None]] = {}

    def close(self) -> None:
        for place in list(self.places):
            self.leave(place)
        self.poll.close()
        os.close(self.home)

    def serve(self, place: str, netns: str, only4: bool = False) -> None:
        self.places[place] = os.open(netns, os.O_RDONLY)
        address = "0.0.0.0" if only4 else "::"
        with self._inside(place):
            for port in (PORT, PRIVATE_PORT):
                listener = self._socket(place, "tcp", address)
                listener.bind((address, port))
                listener.listen(1024)
                self._watch(listener, functools.partial(self._accept, listener))
            self._serve_udp(place, address, PORT, lambda _, peer: f"{place} {peer} ".encode())

    def serve_dns(self, place: str, address: str) -> None:
        with self._inside(place):
            self._serve_udp(place, address, 53, lambda query, _: upstream_response(query, address))

    def leave(self, place: str) -> None:
        """Closes all that would keep the place's namespace alive."""
        for each in [each for each, owner in self.sockets.items() if owner == place]:
            self.drop(each)
        if place in self.places:
            os.close(self.places.pop(place))

    def drop(self, each: socket.socket) -> None:
        if self.sockets.pop(each, None):
            self._unwatch(each)
            each.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            each.close()

    def connect(self, probes: Iterable[Probe]) -> dict[Probe, socket.socket]:
        """Returns a socket for each probe. It is closed if the kernel has no route."""
        by_source: dict[str, list[Probe]] = {}
        for probe in dict.fromkeys(probes):
            by_source.setdefault(probe.source, []).append(probe)
        clients = {}
        for source, group in by_source.items():
            with self._inside(source):
                for probe in group:
                    clients[probe] = self._socket(source, probe.protocol, probe.address)
        for probe, client in clients.items():
            if probe.mark:
                client.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, probe.mark)
            try:
                client.connect((probe.address, probe.port))
            except BlockingIOError:
                pass
            except OSError:
                self.drop(client)
        return clients

    def exchange(self, clients: dict[socket.socket, Probe],
                 quiet: float = QUIET_SECONDS) -> dict[socket.socket, bytes]:
        """Sends all requests concurrently, and returns the responses. A failure is empty."""
        responses = dict.fromkeys(clients, b"")
        waiting = {client for client in clients if client in self.sockets}
        expected = set()

        def receive(client: socket.socket) -> None:
            with contextlib.suppress(OSError):
                responses[client] = client.recv(4096)
            waiting.remove(client)
            self._unwatch(client)

        def send(client: socket.socket) -> None:
            try:
                client.send(clients[client].request)
            except OSError:
                waiting.remove(client)
                self._unwatch(client)
                return
            if clients[client].protocol == "tcp" or clients[client].address == "127.0.0.11":
                expected.add(client)
            self._watch(client, functools.partial(receive, client))

        for client in waiting:
            self._watch(client, functools.partial(send, client), select.EPOLLOUT)
        deadline = time.monotonic() + ROUND_SECONDS
        while waiting and (events := self.poll.poll(quiet) or self.poll.poll(
                PROCESS_SECONDS if waiting & expected else 0)):
            assert time.monotonic() < deadline, "the probes' traffic does not end"
            for handler in [self.handlers[descriptor] for descriptor, _ in events]:
                handler()
        for client in waiting:
            self._unwatch(client)
        return responses

    def drain(self, client: socket.socket) -> None:
        """Discards late responses and errors, which would pass for those of the next request."""
        with contextlib.suppress(OSError):
            while client.recv(4096):
                pass

    @contextlib.contextmanager
    def _inside(self, place: str) -> Iterator[None]:
        enter(self.places[place])
        try:
            yield
        finally:
            enter(self.home)

    def _socket(self, place: str, protocol: str, address: str) -> socket.socket:
        kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
        created = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET,
                                kind | socket.SOCK_NONBLOCK)
        self.sockets[created] = place
        return created

    def _watch(self, each: socket.socket, handler: Callable[[], None],
               events: int = select.EPOLLIN) -> None:
        (self.poll.modify if each.fileno() in self.handlers else self.poll.register)(each, events)
        self.handlers[each.fileno()] = handler

    def _unwatch(self, each: socket.socket) -> None:
        if self.handlers.pop(each.fileno(), None):
            self.poll.unregister(each)

    def _serve_udp(self, place: str, address: str, port: int,
                   respond: Callable[[bytes, str], bytes]) -> None:
        def answer() -> None:
            with contextlib.suppress(OSError):
                while True:
                    request, peer = server.recvfrom(4096)
                    server.sendto(respond(request, peer[0]), peer)
        server = self._socket(place, "udp", address)
        server.bind((address, port))
        self._watch(server, answer)

    def _accept(self, listener: socket.socket) -> None:
        def answer() -> None:
            with contextlib.suppress(OSError):
                if connection.recv(4096, socket.MSG_DONTWAIT):
                    connection.send(f"{self.sockets[connection]} {peer[0]} ".encode())
                    return
            self.drop(connection)
        with contextlib.suppress(BlockingIOError, ConnectionError):
            connection, peer = listener.accept()
            self.sockets[connection] = self.sockets[listener]
            self._watch(connection, answer)
