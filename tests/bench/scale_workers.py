"""Simulated workers for a real manager. Each joins, and keeps a session on its own TLS connection.

    scale_workers.py COUNT TOKEN ROOT_CERTIFICATE MANAGER...

They do not gossip and run nothing. When standard input ends, the program prints as JSON how often
an established session ended, by reason. It needs the Python that python3-grpcio is installed for.
"""

import asyncio
import collections
import itertools
import json
import pathlib
import random
import subprocess
import sys

import grpc

OPTIONS = (("grpc.ssl_target_name_override", "shoal-manager"),
           ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0),
           ("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 1000),
           ("grpc.min_reconnect_backoff_ms", 10000), ("grpc.http2.bdp_probe", 0))
HEARTBEAT_SECONDS = 5


def field(number, value):
    """Encodes a Protobuf field of up to 16,383 bytes."""
    size = [len(value)] if len(value) < 128 else [len(value) & 127 | 128, len(value) >> 7]
    return bytes([number << 3 | 2, *size]) + value


QUIET_HEARTBEAT = field(2, b"\x08\x01")


def certificate_in(response):
    begin, end = b"-----BEGIN CERTIFICATE-----", b"-----END CERTIFICATE-----\n"
    return response[response.index(begin):response.index(end) + len(end)]


def key_and_request():
    both = subprocess.run(
        ["openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
         "-keyout", "/dev/stdout", "-subj", "/CN=worker"], capture_output=True, check=True).stdout
    cut = both.index(b"-----BEGIN CERTIFICATE REQUEST")
    return both[:cut], both[cut:]


async def join(channel, token, description, request):
    issue = channel.unary_unary("/shoal.ca.Ca/IssueCertificate")
    while True:
        try:
            return certificate_in(
                await issue(field(1, request) + field(2, token) + field(3, description)))
        except grpc.RpcError as error:
            if error.code().name not in ("RESOURCE_EXHAUSTED", "UNAVAILABLE"):
                raise
            await asyncio.sleep(random.uniform(1, 2))


async def session(channel, description, ended):
    """Returns whether the session was established before it ended."""
    async def messages():
        yield field(1, field(1, description) + field(2, b""))
        while True:
            await asyncio.sleep(HEARTBEAT_SECONDS)
            yield QUIET_HEARTBEAT

    established = False
    try:
        async for _ in channel.stream_stream("/shoal.dispatch.Dispatcher/Session")(messages()):
            established = True
    except grpc.RpcError as error:
        if established:
            ended[f"{error.code().name}: {error.details()}"[:80]] += 1
    return established


async def worker(name, key, request, joining, token, root, managers, ended):
    description = field(1, name.encode())
    certificate = await join(joining, token, description, request)
    credentials = grpc.ssl_channel_credentials(root, key, certificate)
    channels = [grpc.aio.secure_channel(address, credentials, OPTIONS) for address in managers]
    delay = 0.1
    for channel in itertools.cycle(channels):
        delay = 0.1 if await session(channel, description, ended) else min(2 * delay, 8)
        await asyncio.sleep(random.uniform(delay / 2, delay))


async def main(count, token, root_file, *managers):
    root, ended = pathlib.Path(root_file).read_bytes(), collections.Counter()
    keys = [key_and_request() for _ in range(int(count))]
    print("joining", flush=True)
    joining = grpc.aio.secure_channel(managers[0], grpc.ssl_channel_credentials(root), OPTIONS)
    workers = [asyncio.create_task(worker(f"w{number}", *key, joining, token.encode(), root,
                                          managers, ended)) for number, key in enumerate(keys)]
    await asyncio.to_thread(sys.stdin.read)
    for task in workers:
        if task.done():
            task.result()
    print(json.dumps(ended), flush=True)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
