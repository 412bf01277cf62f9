"""Finds out who reaches whom. A fact has a key, and names the places that have answered.

    address c1 c2 m3 4 tcp/80       c1 connects to the IPv4 address of c2 on the network m3
    egress c1 outside 6             c1 connects to the IPv6 address of a host or of the outside
    port h1 h1 loopback 6 tcp/8001  h1 connects to a published port on an address of h1
    name c1 db 4                    c1 resolves a name, and connects to each IPv4 address
    reverse c1 c2 m3 4              c1 looks up the name of that address
    kept c1 m3 4                    c1 still has its earlier IPv4 address on m3; also 6 and mac
    own c1 m3 down                  what c1 has changed in its interface on m3 still holds
    shares s1 c1 net                s1 runs in the network namespace of c1; also ipc
    open KEY                        the connection or UDP flow that KEY opened before the step
"""
import ipaddress
import socket
from collections.abc import Iterator

from container_hosts import HOST_NAME, Hosts
from container_steps import HOSTS
from own_changes import Inside
from probes import (A, AAAA, EXTERNAL_NAME, PORT, PRIVATE_PORT, PTR, QUIET_SECONDS, SECRET, Probe,
                    dns_answers, dns_query)
from verdicts import NOBODY, Facts

LOOPBACK = {4: "127.0.0.1", 6: "::1"}
MAX_QUERIES = 100  # More at a time could overflow the receive buffer of a server.
Probes = Iterator[tuple[str, Probe]]


class Observer:
    def __init__(self, hosts: Hosts) -> None:
        self.hosts, self.prober = hosts, hosts.prober
        self.open: dict[str, tuple[socket.socket, Probe]] = {}
        self.fresh: dict[str, tuple[socket.socket, Probe]] = {}
        self.addresses: dict[str, dict[tuple[str, int], str]] = {}
        self.secret_crossed = False  # whether an overlay has carried SECRET between the hosts

    def observe(self, only: set[str] | None = None, quiet: float = QUIET_SECONDS) -> Facts:
        """Returns all facts, or those with the given keys."""
        self.addresses = {name: self.hosts.containers[name].addresses()
                          for name in self.hosts.running()}
        direct = {key: probe for key, probe in (*self._by_address(), *self._by_port())
                  if only is None or key in only}
        facts, named = self._resolve(only, quiet)
        facts |= {key: value for key, value in (*self._kept(), *self._own(), *self._shares())
                  if only is None or key in only}
        clients = self.prober.connect(
            [*direct.values(), *(probe for probes in named.values() for probe in probes)])
        kept = {key: pair for key, pair in self.open.items() if only is None or key in only}
        for client, _ in kept.values():
            self.prober.drain(client)
        responses = self.prober.exchange(
            {client: probe for probe, client in clients.items()} | dict(kept.values()), quiet)
        for key, probes in named.items():
            places = {self._place(key, responses[clients[probe]]) for probe in probes}
            facts[key] = ",".join(sorted(places)) or NOBODY
        for key, (client, _) in kept.items():
            facts[key] = self._place(key, responses[client])
        unused = dict(clients)
        for key, probe in direct.items():
            facts[key] = self._place(key, responses[clients[probe]])
            if facts[key] == NOBODY:
                continue
            self.secret_crossed |= probe.request == SECRET
            if f"open {key}" not in self.fresh and probe in unused and (
                    self._is_flow(key, probe) or
                    (probe.protocol == "tcp" and probe.port != PRIVATE_PORT)):
                self.fresh[f"open {key}"] = unused.pop(probe), probe
        for client in unused.values():
            self.prober.drop(client)
        return facts

    def end_step(self, facts: Facts) -> None:
        """Keeps one working connection for each key. A UDP flow also continues while it fails."""
        for key, (client, probe) in list(self.open.items()):
            if client not in self.prober.sockets or (
                    facts[key] == NOBODY and probe.protocol == "tcp"):
                self.prober.drop(self.open.pop(key)[0])
        for key, pair in self.fresh.items():
            if self.open.setdefault(key, pair) is not pair:
                self.prober.drop(pair[0])
        self.fresh = {}
        for container in self.hosts.containers.values():
            container.earlier_leases = container.leases() if container.pid else {}

    def _kept(self) -> Iterator[tuple[str, str]]:
        for name in self.addresses:
            container = self.hosts.containers[name]
            leases = container.leases()
            for (network, kind), earlier in container.earlier_leases.items():
                if network in container.endpoints:
                    yield (f"kept {name} {network} {kind}",
                           name if leases.get((network, kind)) == earlier else NOBODY)

    def _own(self) -> Iterator[tuple[str, str]]:
        for name in self.addresses:
            container = self.hosts.containers[name]
            if not container.changes:
                continue
            inside = Inside.of(container.pid)
            for (network, what), change in list(container.changes.items()):
                # The interface on the gateway bridge goes when a bridge network takes over.
                if network == "gwbridge" and not inside.link(change.index):
                    del container.changes[network, what]
                else:
                    yield f"own {name} {network} {what}", name if change.lasts(inside) else NOBODY

    def _shares(self) -> Iterator[tuple[str, str]]:
        for name, sharer in self.hosts.sharers.items():
            for kind in sharer.container.options.keys() & {"net", "ipc"}:
                if sharer.owner in self.addresses:
                    yield (f"shares {name} {sharer.owner} {kind}",
                           sharer.owner if self.hosts.shares(sharer, kind) else NOBODY)

    def _is_flow(self, key: str, probe: Probe) -> bool:
        return key.startswith("port") and key.endswith(f"udp/{probe.port}") and \
            probe.source not in self.addresses

    def _place(self, key: str, response: bytes) -> str:
        if not response:
            return NOBODY
        place, client = response.decode().split()[:2]
        match key.split():
            case ["address", _, target, *_] if place != target:
                return NOBODY  # Both hosts use the same addresses on their bridges.
            case ["port", "outside", *_] if \
                    client.removeprefix("::ffff:") not in self.hosts.addresses["outside"].values():
                return f"{place} by proxy"
        return place

    def _by_address(self) -> Probes:
        for target, addresses in self.addresses.items():
            host = self.hosts.containers[target].host
            for (network, family), address in addresses.items():
                for source in [*self.addresses, host, "outside"]:
                    mark = HOSTS.index(host) + 1 if source == "outside" else 0
                    request = SECRET if self._crosses(source, host, network, family) else b"hello"
                    for protocol, port in (("tcp", PORT), ("tcp", PRIVATE_PORT), ("udp", PORT)):
                        if source != target:
                            yield (f"address {source} {target} {network} {family} "
                                   f"{protocol}/{port}",
                                   Probe(source, protocol, address, port, request, mark))
            for place in (host, "outside"):
                for family, address in self.hosts.addresses[place].items():
                    yield f"egress {target} {place} {family}", Probe(target, "tcp", address, PORT)

    def _crosses(self, source: str, host: str, network: str, family: int) -> bool:
        # A container that has removed its own route sends by its default route, in the clear.
        return (network, family) in self.addresses.get(source, {}) and \
            "changed" not in self.hosts.containers[source].options and network != "gwbridge" and \
            self.hosts.networks[network].driver == "overlay" and \
            self.hosts.containers[source].host != host

    def _by_port(self) -> Probes:
        ports = {(host, protocol, str(port)): port for host, protocol, port in self.hosts.ports}
        for name in self.addresses:
            container = self.hosts.containers[name]
            for target, bindings in (container.document["NetworkSettings"]["Ports"] or {}).items():
                protocol = target.split("/")[1]
                if bindings and container.options[protocol].endswith(":0"):
                    ports[container.host, protocol, name] = int(bindings[0]["HostPort"])
        for (host, protocol, label), port in ports.items():
            for family, address in self.hosts.addresses[host].items():
                yield (f"port {host} {host} loopback {family} {protocol}/{label}",
                       Probe(host, protocol, LOOPBACK[family], port))
                for source in [*self.addresses, host, "outside"]:
                    yield (f"port {source} {host} eth0 {family} {protocol}/{label}",
                           Probe(source, protocol, address, port))

    def _questions(self, source: str) -> Iterator[tuple[str, str, int]]:
        """Yields a fact's key, a name and a record type."""
        names = {name: name for name in (*self.hosts.names, EXTERNAL_NAME, HOST_NAME)}
        for target, addresses in self.addresses.items():
            container = self.hosts.containers[target]
            names[f"id-of-{target}"] = container.id[:12]
            for (network, family), address in addresses.items():
                if network not in ("bridge", "gwbridge"):
                    name = f"{container.name}.{network}"
                    names[name] = name
                    if (network, family) in self.addresses[source]:
                        yield (f"reverse {source} {target} {network} {family}",
                               ipaddress.ip_address(address).reverse_pointer, PTR)
        for label, name in names.items():
            yield f"name {source} {label} 4", name, A
            yield f"name {source} {label} 6", name, AAAA

    def _resolve(self, only: set[str] | None, quiet: float) -> tuple[Facts, dict[str, list[Probe]]]:
        """Resolves as libc does. Returns facts about DNS alone, and the probes for each name."""
        answers, queries = {}, {}
        for source in self.addresses:
            container = self.hosts.containers[source]
            lines = container.file("hosts")
            servers = [line[1] for line in container.file("resolv.conf") if line[0] == "nameserver"]
            # A daemon's fallback to a public server must not make the test query that server.
            servers = [each for each in servers if ipaddress.ip_address(each).is_private]
            for key, name, kind in self._questions(source):
                if only is None or key in only:
                    answers[key] = [address for address, *names in lines
                                    if name in names and (":" in address) == (kind == AAAA)]
                    if servers and not answers[key]:
                        queries[key] = Probe(source, "udp", servers[0], 53, dns_query(name, kind))
        keys = list(queries)
        for start in range(0, len(keys), MAX_QUERIES):
            batch = keys[start:start + MAX_QUERIES]
            clients = self.prober.connect(queries[key] for key in batch)
            responses = self.prober.exchange(
                {client: probe for probe, client in clients.items()}, quiet)
            for key in batch:
                answers[key] = dns_answers(responses[clients[queries[key]]])
                self.prober.drop(clients[queries[key]])
        facts, named = {}, {}
        for key, found in answers.items():
            if key.startswith("reverse"):
                facts[key] = ",".join(sorted(found)) or NOBODY
            elif EXTERNAL_NAME in key:  # An internal network must not even resolve it.
                facts[key] = "resolved" if found else NOBODY
            else:
                named[key] = [Probe(key.split()[1], "tcp", address, PORT) for address in found]
        return facts, named
