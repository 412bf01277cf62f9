"""The servers and the probe of the surroundings search. Each runs in a namespace of the lab.

    surroundings_peer.py serve NAME [dns,ADDRESS,DELAY,ZONE... | stub | advertise,LINK,PREFIX]...
    surroundings_peer.py serve NAME PORT
    surroundings_peer.py probe [SOURCE,DESTINATION,PORT]...

A server answers HTTP with its name, so a probe notices when another machine has taken an address.
A server in a partner's network answers with the source that it sees.
"""
import os
import socket
import struct
import sys
import threading
import time

PORT = 2222
INTERNET = "203.0.113.9"  # Every name that exists has this address.
STUB, STUB_UPSTREAMS = "127.0.0.53", "/run/systemd/resolve/resolv.conf"
PARTNERS = "100.65."  # The addresses of partner networks begin with this.
UNTRANSLATED = "untranslated"  # A partner's answer to a source outside its network.
PROBE_SECONDS = 1.5
SOA = b"\0" + struct.pack("!HHIH", 6, 1, 300, 22) + bytes(18) + struct.pack("!I", 300)


def spawn(function, *arguments):
    thread = threading.Thread(target=function, args=arguments)
    thread.start()
    return thread


def answer_http(connection, name):
    with connection:
        connection.settimeout(PROBE_SECONDS)
        try:
            connection.recv(4096)
            if name.endswith("-partner"):
                source = connection.getpeername()[0].removeprefix("::ffff:")
                name = source if source.startswith(PARTNERS) else UNTRANSLATED
            connection.sendall(f"HTTP/1.0 200 OK\r\n\r\n{name}\n".encode())
        except OSError:
            pass  # `shoal why` connects without a request.


def reply_from_zones(query, delay, *zones):
    end = query.index(0, 12)
    exists = any(query[:end].endswith(zone.encode() + b"\4test") for zone in zones)
    records = int(exists and query[end + 1:end + 3] == b"\0\1")
    header = query[:2] + struct.pack("!5H", 0x8180 if exists else 0x8183, 1, records,
                                     1 - records, 0)
    address = struct.pack("!HHHIH", 0xc00c, 1, 1, 60, 4) + socket.inet_aton(INTERNET)
    time.sleep(float(delay))
    return header + query[12:end + 5] + (address if records else SOA)


def reply_from_upstream(query):
    with open(STUB_UPSTREAMS) as file, socket.socket(type=socket.SOCK_DGRAM) as upstream:
        upstream.settimeout(PROBE_SECONDS)
        upstream.sendto(query, (file.read().split()[1], 53))
        return upstream.recv(4096)


def serve_dns(server, reply, *arguments):
    def answer(query, client):
        try:
            server.sendto(reply(query, *arguments), client)
        except OSError:
            pass  # The client repeats its query.
    while True:
        spawn(answer, *server.recvfrom(4096))


def advertise(link, prefix):
    router = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
    router.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
    message = (struct.pack("!BBHBBHII", 134, 0, 0, 64, 0, 1800, 0, 0) +
               struct.pack("!BBBBIII", 3, 4, 64, 0xc0, 1800, 1800, 0) +
               socket.inet_pton(socket.AF_INET6, prefix))
    while True:
        try:
            router.sendto(message, ("ff02::1", 0, 0, socket.if_nametoindex(link)))
        except OSError:
            pass  # The link is down while its host recreates the uplink.
        time.sleep(0.5)


def serve(name, *roles):
    """Returns once the sockets are bound. A child process serves them."""
    port, roles = (int(roles[0]), ()) if roles and roles[0].isdigit() else (PORT, roles)
    listener = socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    threads = []
    for role, *arguments in (each.split(",") for each in roles):
        if role == "advertise":
            threads.append((advertise, *arguments))
            continue
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind((STUB if role == "stub" else arguments[0], 53))
        reply = reply_from_upstream if role == "stub" else reply_from_zones
        threads.append((serve_dns, server, reply, *arguments[1:]))
    if os.fork():
        return
    for output in (1, 2):
        os.dup2(os.open(os.devnull, os.O_WRONLY), output)
    for thread in threads:
        spawn(*thread)
    while True:
        spawn(answer_http, listener.accept()[0], name)


def probe(*targets):
    """Prints one line for each target: the name of the server that has answered, or an error."""
    answers = [""] * len(targets)

    def fetch(index, target):
        source, destination, port = target.split(",")
        try:
            with socket.create_connection((destination.encode(), int(port)), PROBE_SECONDS,
                                          (source, 0) if source else None) as connection:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                page = connection.makefile("rb").read().decode()
                answers[index] = page.split()[-1] if page else "empty reply"
        except OSError as error:
            answers[index] = str(error)
    for thread in [spawn(fetch, *each) for each in enumerate(targets)]:
        thread.join()
    print("\n".join(answers))


if __name__ == "__main__":
    (serve if sys.argv[1] == "serve" else probe)(*sys.argv[2:])
