"""Sends requests to each service once a second, and prints "TIME PROBE ok|failed" for each probe.

usage: fault_client.py SERVICE:PORT,... [HOST_ADDRESS...]

With addresses, the probe SERVICE/host-port passes if one of these hosts answers. Without them, the
client resolves the name as a container does. SERVICE/any-address then passes if one address
answers, and SERVICE/every-address if all of them do.
"""
import asyncio
import socket
import struct
import sys
import time

RESOLVER = ("127.0.0.11", 53)
TIMEOUT_SECONDS = 2  # allows one retransmitted SYN


async def exchange(kind: int, address: tuple[str, int], request: bytes) -> bytes:
    """Returns the start of the response, or nothing after a failure."""
    loop = asyncio.get_running_loop()
    with socket.socket(type=kind | socket.SOCK_NONBLOCK) as connection:
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                await loop.sock_connect(connection, address)
                connection.send(request)
                return await loop.sock_recv(connection, 4096)
        except OSError:
            return b""


async def resolve(name: str) -> list[str]:
    query = struct.pack(f"!6H{len(name) + 1}px2H", 1, 0x100, 1, 0, 0, 0, name.encode(), 1, 1)
    response = await exchange(socket.SOCK_DGRAM, RESOLVER, query)
    addresses, end = [], len(query)
    for _ in range(int.from_bytes(response[6:8], "big")):
        # An A record has the name or a pointer to it, and 14 bytes that end with the address.
        end += (2 if response[end] >= 0xc0 else len(name) + 2) + 14
        addresses.append(socket.inet_ntoa(response[end - 4:end]))
    return addresses


async def probe(service: str, port: int, hosts: list[str]) -> None:
    begun = time.monotonic()
    responses = await asyncio.gather(*(
        exchange(socket.SOCK_STREAM, (address, port), b"HEAD / HTTP/1.0\r\n\r\n")
        for address in hosts or await resolve(service)))
    served = [b" 200 " in response for response in responses]
    results = {"host-port": any(served)} if hosts else \
        {"any-address": any(served), "every-address": any(served) and all(served)}
    for name, passed in results.items():
        sys.stdout.write(f"{begun:.1f} {service}/{name} {'ok' if passed else 'failed'}\n")
    sys.stdout.flush()


async def main(services: str, *hosts: str) -> None:
    async with asyncio.TaskGroup() as probes:
        while True:
            for service in services.split(","):
                name, port = service.split(":")
                probes.create_task(probe(name, int(port), list(hosts)))
            await asyncio.sleep(1)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
