"""The probes of the surroundings search. They use only sockets and the C library's resolver."""
import itertools
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from lab import run
from surroundings_lab import GUEST_GATEWAY, INTERNET6, PEER, ROUTER, address6, tunnel_address
from surroundings_peer import INTERNET, PORT, UNTRANSLATED
from surroundings_plan import beside, without_length

LOOKUP_SECONDS = 3
QUERY_NUMBERS = itertools.count()
CONNECTIONS = 4  # One connection to a service could reach its only working task.


@dataclass(frozen=True)
class Connection:
    """A connection from `place` must get the page of `server`."""
    subject: str = field(compare=False)  # This names the kind of the violation.
    host: str  # the host under test
    place: str
    source: str
    destination: str
    server: str
    port: int = PORT
    # This says whether the host's configuration or its cluster names the other end.
    is_known: bool = field(default=True, compare=False)

    @property
    def is_inbound(self):
        return self.server == self.host or self.port != PORT

    def __str__(self):
        return f"{self.place} {self.source} -> {self.destination} port {self.port} ({self.server})"


@dataclass(frozen=True)
class Lookup:
    """A host, or a container on it, must resolve a name and get the page of `server` there."""
    subject: str
    host: str
    name: str  # Each attempt replaces a * with a new label, which no cache has.
    first_name_server: str = ""  # With another one, this is another probe.
    server: str = ROUTER
    port: int = PORT
    container: str = ""
    pid: int = 0
    is_known: bool = True

    def target(self):
        return f"{self.name.replace('*', f'n{next(QUERY_NUMBERS)}')}:{self.port}"

    def __str__(self):
        return f"{self.container or self.host} -> {self.name} port {self.port} ({self.server})"


def probes_of_host(machines, plan, members):
    """Returns everything that works on this host without Shoal."""
    host = plan.name
    peers = [*(("name server", ROUTER, server, plan.address, True) for server in plan.name_servers),
             ("gateway", ROUTER, plan.gateway, plan.address, True),
             ("default route", ROUTER, INTERNET, plan.address, True),
             ("routed subnet", ROUTER, without_length(plan.route), plan.address, True),
             ("client", ROUTER, plan.client, plan.address, False),
             ("IPv6", ROUTER, plan.ipv6 and INTERNET6, address6(plan), True)]
    if plan.guest:
        gateway = beside(plan.guest, GUEST_GATEWAY)
        peers.append(("guest", f"{host}-guest", plan.guest, gateway, True))
    if host in machines.vpns_up:
        peers.append(("VPN", f"{host}-vpn", without_length(plan.vpn), tunnel_address(plan), True))
    probes = []
    for subject, place, address, own, is_known in peers:
        if address:
            probes += [Connection(subject, host, host, "", address, place, is_known=is_known),
                       Connection(subject, host, place, address, own, host, is_known=is_known)]
    for other in machines.plans.values():
        if other is not plan:
            is_known = {host, other.name} <= members
            subject = "manager" if is_known and other.name == "h1" else "node"
            probes.append(Connection(subject, host, host, "", other.address, other.name,
                                     is_known=is_known))
    if plan.guest:
        probes.append(Connection("guest", host, f"{host}-guest", "", INTERNET, ROUTER))
    zones = ["public", "company"] + ["vpn"] * (host in machines.vpns_up)
    first = machines.name_servers(plan)[0]
    return probes + [Lookup("names", host, f"*.{zone}.test", first) for zone in zones]


def probes_of_partner(partner, workload, container, pid):
    """Returns what the operator's NAT rules promise for a workload's container."""
    host = partner.plan.name
    seen = {partner.exempt: UNTRANSLATED, partner.mapped: partner.second}
    probes = [Lookup("NAT rule", host, address, "",
                     source if partner.has_rules else partner.gateway, PORT, container, pid)
              for address, source in seen.items()]
    if partner.has_rules:
        probes.append(Connection("NAT rule", host, partner.place, partner.exempt, partner.gateway,
                                 host, workload.port))
    return probes


def connect(machines, connections):
    connections = [each for each in connections
                   for _ in range(1 if each.port == PORT else CONNECTIONS)]
    targets = [f"{each.source},{each.destination},{each.port}" for each in connections]
    # Sockets need only the network namespace, and `deploy/lab exec` would cost more.
    netns = machines.namespaces[connections[0].place]
    answers = run("nsenter", f"--net={netns}", *PEER, "probe", *targets).stdout.splitlines()
    return {each: answer for each, answer in zip(connections, answers, strict=True)
            if answer != each.server}


def look_up(machines, lookups):
    (lookup,) = lookups
    fetch = ["/bin/busybox", "wget", "-Y", "off", "-qO-", f"http://{lookup.target()}/"]
    command = (["nsenter", "--target", lookup.pid, "--net", "--mount", "--root", *fetch]
               if lookup.container else machines.command(lookup.host, *fetch))
    done = run("timeout", LOOKUP_SECONDS, *command, check=False, env=machines.lab.environment)
    answer = done.stdout.strip() or done.stderr.strip() or "timed out"
    return {} if answer == lookup.server else {lookup: answer}


def failures(machines, probes):
    """Runs the probes side by side, and returns each failed one with what it has seen."""
    groups, failed = {}, {}
    for probe in probes:
        key = (connect, probe.place) if isinstance(probe, Connection) else (look_up, probe)
        groups.setdefault(key, []).append(probe)
    with ThreadPoolExecutor(len(groups) or 1) as pool:
        for result in pool.map(lambda key: key[0](machines, groups[key]), groups):
            failed.update(result)
    return {probe: failed[probe] for probe in probes if probe in failed}
