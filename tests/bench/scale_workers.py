"""Simulated workers for real managers. Each joins, and keeps a session on its own TLS connection.

    scale_workers.py COUNT TOKEN ROOT_CERTIFICATE MANAGER...

They do not gossip and run nothing. They retry as node/identity/certificates.cc and
worker/session/session.cc do, but ignore a follower's hint at the leader. The program prints the
seconds until all had a certificate. When standard input ends, it prints as JSON how often an
established session ended, by reason. It speaks HTTP/2 itself, because Python's gRPC cannot keep up
with thousands of channels.
"""

import asyncio
import collections
import contextlib
import itertools
import json
import os
import random
import ssl
import subprocess
import sys
import tempfile
import time

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
WINDOW = (1 << 30).to_bytes(4, "big")  # A run receives less, so the window is never renewed.
HEARTBEAT_SECONDS, TRY_SECONDS, QUICK_TRIES = 5, 10, 15


def field(number, value):
    """Encodes a Protobuf field of up to 16,383 bytes."""
    size = [len(value)] if len(value) < 128 else [len(value) & 127 | 128, len(value) >> 7]
    return bytes([number << 3 | 2, *size]) + value


QUIET_HEARTBEAT = field(2, b"\x08\x01")


class CallEnded(Exception):
    """The manager ended the call, and the connection remains usable."""


class Connection:
    """Carries one gRPC call at a time."""

    def __init__(self, address, context):
        self.address, self.context = address.rsplit(":", 1), context
        self.reader = self.writer = self.stream = None

    def frame(self, kind, flags, stream, payload=b""):
        self.writer.write(len(payload).to_bytes(3, "big") + bytes([kind, flags])
                          + stream.to_bytes(4, "big") + payload)

    async def start(self, method):
        if not self.writer:
            self.reader, self.writer = await asyncio.open_connection(
                *self.address, ssl=self.context, server_hostname="shoal-manager")
            self.writer.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            self.frame(SETTINGS, 0, 0, b"\0\4" + WINDOW)
            self.frame(WINDOW_UPDATE, 0, 0, WINDOW)
            self.stream = -1
        self.stream += 2
        headers = {":method": "POST", ":scheme": "https", ":path": method, ":authority": "shoal",
                   "content-type": "application/grpc", "te": "trailers",
                   **({"grpc-timeout": f"{TRY_SECONDS}S"} if "Issue" in method else {})}
        self.frame(HEADERS, END_HEADERS, self.stream, "".join(
            f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in headers.items()
        ).encode())

    def send(self, message, flags=0):
        self.frame(DATA, flags, self.stream, len(message).to_bytes(5, "big") + message)

    async def receive(self):
        """Returns the next bytes of the call's responses."""
        while True:
            head = await self.reader.readexactly(9)
            payload = await self.reader.readexactly(int.from_bytes(head[:3], "big"))
            kind, flags = head[3:5]
            if kind in (SETTINGS, PING) and not flags & ACK:
                self.frame(kind, ACK, 0, payload if kind == PING else b"")
            elif kind == GOAWAY:
                raise ConnectionError(f"GOAWAY {payload[8:]}")
            elif int.from_bytes(head[5:], "big") != self.stream:
                continue
            elif kind == DATA:
                return payload
            elif kind == RST_STREAM or (kind == HEADERS and flags & END_STREAM):
                raise CallEnded(payload)

    def close(self):
        if self.writer:
            self.writer.transport.abort()
        self.writer = None


def tls_context(root):
    context = ssl.create_default_context(cafile=root)
    context.set_alpn_protocols(["h2"])
    return context


async def join(connection, request):
    """Returns the certificate."""
    begin, end = b"-----BEGIN CERTIFICATE-----", b"-----END CERTIFICATE-----\n"
    with contextlib.closing(connection):
        for tries in itertools.count():
            try:
                async with asyncio.timeout(TRY_SECONDS):
                    await connection.start("/shoal.ca.Ca/IssueCertificate")
                    connection.send(request, END_STREAM)
                    response = b""
                    while end not in response:
                        response += await connection.receive()
                    return response[response.index(begin):response.index(end) + len(end)]
            except CallEnded:
                pass
            except (OSError, EOFError):
                connection.close()
            await asyncio.sleep(random.uniform(0.5, 1) * min(0.5 * 2 ** tries, 2))


async def send_heartbeats(connection):
    while True:
        await asyncio.sleep(HEARTBEAT_SECONDS)
        connection.send(QUIET_HEARTBEAT)


async def session(connection, description, ended):
    """Returns whether the session was established before it ended."""
    heartbeats = None
    try:
        async with asyncio.timeout(TRY_SECONDS):
            await connection.start("/shoal.dispatch.Dispatcher/Session")
            connection.send(field(1, field(1, description) + field(2, b"")))
            await connection.receive()
        heartbeats = asyncio.create_task(send_heartbeats(connection))
        while True:
            await connection.receive()
    except (CallEnded, OSError, EOFError) as error:
        if not isinstance(error, CallEnded):
            connection.close()
        if heartbeats:
            heartbeats.cancel()
            ended[repr(error)[:200]] += 1
    return heartbeats is not None


async def worker(description, certificate, key, root, managers, ended):
    context = tls_context(root)
    with tempfile.NamedTemporaryFile() as file:
        file.write(key + await certificate)
        file.flush()
        context.load_cert_chain(file.name)
    connections, failures = [Connection(address, context) for address in managers], 0
    while True:
        if await session(connections[failures % len(connections)], description, ended):
            failures = 0
            random.shuffle(connections)
        else:
            failures += 1
            delay = min(0.2 * 2 ** max(0, failures - QUICK_TRIES), 8)
            await asyncio.sleep(random.uniform(delay / 2, delay))


async def main(count, token, root, *managers):
    both = subprocess.run(
        ["openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
         "-keyout", "/dev/stdout", "-subj", "/CN=worker"], capture_output=True, check=True).stdout
    cut = both.index(b"-----BEGIN CERTIFICATE REQUEST")
    key, csr = both[:cut], both[cut:]
    anonymous, ended = tls_context(root), collections.Counter()
    begun, joins = time.monotonic(), []
    async with asyncio.TaskGroup() as tasks:
        for number in range(int(count)):
            name = f"w{number}".encode()
            description = field(1, name)
            # Equal requests would be one node. PEM allows text before the first line.
            request = (field(1, name + b"\n" + csr) + field(2, token.encode())
                       + field(3, description))
            joins.append(tasks.create_task(join(Connection(managers[0], anonymous), request)))
            tasks.create_task(worker(description, joins[-1], key, root, managers, ended))
        await asyncio.gather(*joins)
        print(time.monotonic() - begun, flush=True)
        await asyncio.to_thread(sys.stdin.read)
        print(json.dumps(ended), flush=True)
        os._exit(0)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
