"""Generates network policies, and says what they allow, without any of Shoal's code."""
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from ipaddress import ip_address, ip_network

PORTS = (7001, 7002, 7003)
PROTOCOLS = ("tcp", "udp")
PUBLISHED = {(8001, "tcp"): 7001, (8002, "udp"): 7002, (8003, "tcp"): 7003}


@dataclass(frozen=True)
class Rule:
    peer: str
    first: int = 0  # 0 stands for every port of every protocol.
    last: int = 0
    protocol: str = "tcp"

    def __str__(self):
        if not self.first:
            return self.peer
        ports = self.first if self.first == self.last else f"{self.first}-{self.last}"
        return f"{self.peer}:{ports}{'/udp' if self.protocol == 'udp' else ''}"

    def covers(self, port, protocol):
        return not self.first or (self.first <= port <= self.last and protocol == self.protocol)


@dataclass
class Policy:
    rules: dict = field(default_factory=dict)  # by direction; a direction without a key is open
    audit: bool = False

    def labels(self):
        labels = {f"shoal.allow.{direction}": ", ".join(map(str, rules)) or "none"
                  for direction, rules in self.rules.items()}
        return labels | ({"shoal.policy": "audit"} if self.audit else {})

    def allows(self, direction, matches, port, protocol):
        if self.audit or direction not in self.rules:
            return True
        return any(matches(rule.peer) and rule.covers(port, protocol)
                   for rule in self.rules[direction])


@dataclass
class Owner:
    """A service or a standalone container."""
    name: str
    is_service: bool = True
    stack: str = ""
    publishes: bool = False
    policy: Policy = field(default_factory=Policy)


def named_by(peer, server, owners):
    """The names of the owners that a peer in the server's `shoal.allow.in` stands for."""
    if peer == "self":
        return {server.name}
    if peer.startswith("container:"):
        return {each.name for each in owners if not each.is_service and
                each.name == peer.removeprefix("container:")}
    services = [each for each in owners if each.is_service]
    own = {each.name for each in services if server.stack and each.stack == server.stack and
           fnmatchcase(each.name, f"{server.stack}_{peer}")}
    return own or {each.name for each in services if fnmatchcase(each.name, peer)}


def allows_in(client, server, owners, port, protocol):
    return server.policy.allows("in", lambda peer: client.name in named_by(peer, server, owners),
                                port, protocol)


def allows_address(owner, direction, address, port, protocol):
    """`address` is a private one, so `internet` never includes it."""
    def matches(peer):
        return peer != "internet" and ip_address(address) in ip_network(peer)

    return owner.policy.allows(direction, matches, port, protocol)


def draw_rules(random, peers, ports):
    def draw():
        if random.random() < 0.3:
            return Rule(random.choice(peers))
        first, last = sorted(random.choices(ports, k=2))
        return Rule(random.choice(peers), first, last, random.choice(PROTOCOLS))

    return [draw() for _ in range(random.choice((0, 1, 2, 3, 3, 5)))]


def draw_policy(random, owner, owners, outside):
    """`outside` has the two addresses of the machine outside the cluster."""
    peers = ["*", "b_*", "a_d*", "nobody", *(["self"] if owner.is_service else [])]
    for each in owners:
        peers += [each.name, each.name.partition("_")[2] or f"container:{each.name}"]
    ranges = [*outside, *(f"{address}/32" for address in outside),
              str(ip_network(f"{outside[0]}/29", strict=False)), "10.255.0.0/16"]
    rules = {}
    if random.random() < 0.8:
        rules["in"] = draw_rules(random, peers, PORTS)
    if random.random() < 0.5:
        rules["out"] = draw_rules(random, [*ranges, "internet"], PORTS)
    if owner.publishes and random.random() < 0.8:
        rules["published"] = [rule for rule in draw_rules(random, ranges, (8001, 8002, 8003))
                              if any(rule.covers(*port) for port in PUBLISHED)]
    return Policy(rules, audit=random.random() < 0.15)
