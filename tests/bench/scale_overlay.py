"""An overlay with a bare namespace on every host, and sockets of this process in each of them."""

import contextlib
import json
import os
import random
import select
import socket
import time

from gossip import inside
from measure import run
from resolve_query import answers, query
from scale_lab import CONVERGE_SECONDS, Failure, converge, converge_each, each

PORT = 7000
DATAGRAM_BYTES = 1200
TCP_CHUNK, TCP_CHUNKS = os.urandom(16384), 16
POLL_SECONDS = 0.002


class Endpoint:
    def __init__(self, host, name):
        self.host, self.name, self.netns = host, name, f"/run/netns/{name}"
        self.address = self.mac = self.dns = self.udp = None
        host.run("ip", "netns", "add", name)

    def __repr__(self):
        return self.name

    def attach(self, network):
        made = json.loads(self.host.run(self.host.lab.shoal, "attach", network, "--netns",
                                        self.netns, "--name", self.name, "--json"))
        self.address, self.mac = made["Addresses"][0].split("/")[0], made["MacAddress"]
        return self

    def remove(self, network):
        for opened in filter(None, (self.dns, self.udp)):
            opened.close()
        self.host.shoal("detach", network, self.name)
        self.host.run("ip", "netns", "del", self.name)

    def socket(self, kind):
        with inside(self.host.proc(f"root{self.netns}")):
            return socket.socket(socket.AF_INET, kind)

    def open(self):
        self.dns = self.socket(socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.dns.connect(("127.0.0.11", 53))
        self.udp = self.socket(socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.udp.bind((self.address, PORT))

    def senders(self):
        """Yields the source address of each whole datagram that has arrived."""
        with contextlib.suppress(BlockingIOError):
            while True:
                data, (source, _) = self.udp.recvfrom(2 * DATAGRAM_BYTES)
                if len(data) == DATAGRAM_BYTES:
                    yield source


def resolve(questions):
    """Sends all (endpoint, name) queries. Returns whether the name exists, by endpoint."""
    identifier, found, waiting, poll = random.randrange(65536), {}, {}, select.poll()
    for endpoint, name in questions:
        with contextlib.suppress(OSError):
            endpoint.dns.send(query(name, identifier))
            waiting[endpoint.dns.fileno()] = endpoint
            poll.register(endpoint.dns, select.POLLIN)
    while len(found) < len(waiting) and (ready := poll.poll(1000)):
        for descriptor, _ in ready:
            with contextlib.suppress(OSError):
                exists = answers(waiting[descriptor].dns.recv(4096), identifier)
                if exists is not None:
                    found[waiting[descriptor]] = exists
    return found


def wait_for_name(endpoints, name, exists=True):
    """Returns the time at which the last of the endpoints' resolvers gave that answer.

    Polling every resolver would cost more CPU than spreading the name. This polls one at random,
    and queries the rest only after that one has answered: about two queries for each host in all.
    """
    left, deadline = list(endpoints), time.monotonic() + CONVERGE_SECONDS
    while left:
        sample = random.choice(left)
        while resolve([(sample, name)]).get(sample) != exists:
            if time.monotonic() > deadline:
                raise Failure(f"{name} {'does not resolve' if exists else 'still resolves'} on "
                              f"{sample.host} after {CONVERGE_SECONDS} s")
            time.sleep(POLL_SECONDS)
        left.remove(sample)
        found = resolve((endpoint, name) for endpoint in left)
        left = [endpoint for endpoint in left if found.get(endpoint) != exists]
    return time.monotonic()


class Overlay:
    def __init__(self, lab, name, subnet, *flags):
        self.lab, self.name = lab, name
        self.id = lab.managers[0].shoal("network", "create", "-d", "overlay", "--attachable",
                                        "--subnet", subnet, *flags, name).strip()
        self.endpoints = each(lambda host: Endpoint(host, f"{name}-{host}").attach(name), lab.hosts)
        for endpoint in self.endpoints:
            endpoint.open()

    def remove(self):
        each(lambda endpoint: endpoint.remove(self.name), self.endpoints)
        self.lab.managers[0].shoal("network", "rm", self.name)

    def on(self, hosts):
        return [endpoint for endpoint in self.endpoints if endpoint.host in hosts]

    def exchange(self, peers, hosts=None):
        """Has each endpoint deliver a datagram to so many others. Returns the number of pairs."""
        endpoints = self.on(hosts or self.lab.hosts)
        count = len(endpoints)
        steps = random.sample(range(1, count), min(peers, count - 1))
        rounds = [[(endpoints[i], endpoints[(i + step) % count]) for i in range(count)]
                  for step in steps]
        arrived = set()

        def receive():
            arrived.update((source, to) for to in endpoints for source in to.senders())

        def missing():
            receive()
            for pairs in rounds:
                pairs[:] = [pair for pair in pairs if (pair[0].address, pair[1]) not in arrived]
                for source, target in pairs:
                    with contextlib.suppress(OSError):
                        source.udp.sendto(bytes(DATAGRAM_BYTES), (target.address, PORT))
                if pairs:
                    receive()
            lost = [pair for pairs in rounds for pair in pairs
                    if (pair[0].address, pair[1]) not in arrived]
            return lost and f"{len(lost)} pairs are missing, such as {lost[:5]}"

        receive()
        arrived.clear()
        converge(f"datagrams cross {self.name}", missing)
        return count * len(steps)

    def transfer(self):
        """Each endpoint sends full-sized TCP segments to the next one."""
        for source, target in zip(self.endpoints, self.endpoints[1:] + self.endpoints[:1]):
            with target.socket(socket.SOCK_STREAM) as server, \
                    source.socket(socket.SOCK_STREAM) as client:
                server.bind((target.address, 0))
                server.listen()
                client.settimeout(30)
                client.connect(server.getsockname())
                with server.accept()[0] as accepted, accepted.makefile("rb") as stream:
                    accepted.settimeout(30)
                    for _ in range(TCP_CHUNKS):
                        client.sendall(TCP_CHUNK)
                        if stream.read(len(TCP_CHUNK)) != TCP_CHUNK:
                            raise Failure(f"TCP from {source} to {target} was corrupted")

    def wait_exact(self):
        """Waits until the addresses, FDB entries and neighbor entries are just the endpoints'."""
        def addresses():
            usage = self.lab.managers[0].json("network", "inspect", self.name)[0]["Usage"][0]
            return usage["Used"] != len(self.endpoints) and usage

        def entries(host):
            netns = host.proc(f"root/run/shoal/netns/shoal-{self.id[:12]}")
            remote = [endpoint for endpoint in self.endpoints if endpoint.host is not host]
            fdb = json.loads(run("nsenter", f"--net={netns}", "bridge", "-j", "fdb"))
            neighbors = json.loads(run("nsenter", f"--net={netns}", "ip", "-4", "-j", "neigh"))
            found = {(row["mac"], row["dst"]) for row in fdb
                     if "dst" in row and int(row["mac"][:2], 16) % 2 == 0}
            found |= {(row["dst"], row.get("lladdr")) for row in neighbors}
            found -= {(endpoint.address, endpoint.mac) for endpoint in self.on([host])}
            wanted = {(endpoint.mac, endpoint.host.env["ADDRESS"]) for endpoint in remote}
            wanted |= {(endpoint.address, endpoint.mac) for endpoint in remote}
            # Path checks add one MAC for each node, which begins with fe.
            probes = {to: (mac, to) for mac, to in found - wanted if mac.startswith("fe:")}
            return sorted((found - set(probes.values())) ^ wanted, key=str)[:5]

        converge(f"only the endpoints of {self.name} hold addresses", addresses)
        converge_each(f"the kernel's entries for {self.name} are exact", self.lab.hosts, entries)
