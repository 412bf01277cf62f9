"""Generates the surroundings of two hosts, and reads them from the first line of a sequence."""
from dataclasses import dataclass
from ipaddress import IPv4Interface, IPv4Network

HOSTS = ("h1", "h2")
# Most addresses come from the subnets that Docker and Shoal allocate first.
RANGES = {"172.17.0.0/16": 5, "172.18.0.0/16": 5, "172.19.0.0/16": 3, "172.20.0.0/16": 1,
          "10.0.0.0/22": 5, "10.255.192.0/18": 1, "192.168.0.0/20": 1, "198.18.0.0/16": 5}
FIREWALL_KINDS = ("iptables", "nftables", "ufw", "ufw")
NAT_KINDS = ("iptables-nft", "iptables-nft", "iptables-legacy", "nftables")
RULES = ("open", "closed", "closed", "subnet", "except", "ban", "link", "limit", "mark")
HOST_NUMBERS = (1, 2, 3, 10, 53, 53, 100, 200)  # The low ones collide with gateways and containers.


@dataclass
class Plan:
    """The surroundings of one host. An empty value means that the host has no such thing."""
    name: str
    address: str = ""
    gateway: str = ""  # Outside the address's /24, it makes the address a /32 and the route onlink.
    uplink: str = "plain"  # With "bridge", the host's address is on its bridge br0.
    dns: str = ""  # Only the first of these name servers knows the company's zone.
    resolver: str = "plain"  # or "slow" for a slow first server, or "stub" as in systemd-resolved
    route: str = ""  # a server's address, with the length of the host's route to it
    client: str = ""  # Nothing on the host mentions this address behind the default route.
    vpn: str = ""  # a name server's address, with the length of the VPN's route
    guest: str = ""  # a virtual machine on the bridge vm0, for which the host routes
    ipv6: str = ""  # With "ra", the host has its address and route from router advertisements.
    firewall: str = ""  # "iptables", "nftables" or "ufw"
    rules: str = "open"  # The firewall has these for the published ports, in turn.
    nat: str = ""  # One of NAT_KINDS holds the operator's NAT rules for a partner's network.

    @property
    def number(self):
        return int(self.name[1:])

    @property
    def name_servers(self):
        return self.dns.split(",")


def subnet_of(address):
    return IPv4Interface(address if "/" in address else f"{address}/24").network


def beside(address, number):
    return str(subnet_of(address)[number])


def without_length(address):
    return address.partition("/")[0]


def read_plans(words):
    plans = {}
    for word in words:
        if word in HOSTS:
            plan = plans[word] = Plan(word)
        else:
            setattr(plan, *word.split("="))
    return plans


class Addresses:
    """Gives each machine a subnet of its own, so that the surroundings work without Shoal."""

    def __init__(self, rng):
        self.rng, self.taken = rng, []

    def draw(self, length=24, numbers=HOST_NUMBERS):
        while True:
            pool = IPv4Network(self.rng.choices(list(RANGES), list(RANGES.values()))[0])
            third = self.rng.choice((0, 0, 1, 2, 3, 5, 9)) % (pool.num_addresses // 256)
            address = str(pool[256 * third + self.rng.choice(numbers)])
            subnet = subnet_of(f"{address}/{length}")
            if not any(subnet.overlaps(other) for other in self.taken):
                self.taken.append(subnet)
                return address

    def draw_route(self):
        # One wide route at most leaves enough room for the other machines.
        is_wide = self.rng.random() < 0.4 and all(each.prefixlen == 24 for each in self.taken)
        length = 16 if is_wide else 24
        return f"{self.draw(length)}/{length}"


def generate_setup(rng):
    addresses, plans = Addresses(rng), [Plan(name) for name in HOSTS]

    def sometimes(probability, value):
        return value() if rng.random() < probability else ""
    for plan in plans:
        plan.vpn = sometimes(0.5, addresses.draw_route)
        plan.route = sometimes(0.4, addresses.draw_route)
    for plan in plans:
        plan.address = addresses.draw(numbers=(2, 3, 10, 100))
        plan.gateway = sometimes(0.2, addresses.draw) or beside(plan.address, 1)
        plan.uplink = rng.choice(("plain", "plain", "bridge"))
        plan.dns = ",".join(addresses.draw() for _ in range(rng.choice((1, 2))))
        plan.resolver = rng.choice(("plain", "plain", "slow", "stub"))
        plan.client = sometimes(0.3, addresses.draw)
        plan.guest = sometimes(0.25, addresses.draw)
        plan.ipv6 = sometimes(0.5, lambda: "ra")
        plan.firewall = sometimes(0.25, lambda: rng.choice(("iptables", "nftables")))
    if rng.random() < 0.2:
        plans[1].address, plans[1].gateway = beside(plans[0].address, 11), plans[0].gateway
    for plan in plans:
        plan.firewall = plan.firewall or sometimes(0.3, lambda: rng.choice(FIREWALL_KINDS))
        plan.rules = ",".join(rng.choices(RULES, k=3)) if plan.firewall else ""
    for plan in plans:
        plan.nat = sometimes(0.4, lambda: rng.choice(NAT_KINDS))
    return " ".join(value if key == "name" else f"{key}={value}" for plan in plans
                    for key, value in vars(plan).items() if value not in ("", "plain"))
