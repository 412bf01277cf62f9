"""What administrators and other programs do to a lab's hosts while shoald runs."""
import itertools

from clocks import DAY, HOUR
from lab import wait_until

MTU = 1500
NARROW_MTUS = (1280, 1400)
# The last one is beyond the validity of every node certificate.
CLOCK_ERRORS = (-2 * DAY, -HOUR / 2, HOUR / 2, 100 * DAY)
FOREIGN_TABLE = "wall"
FOREIGN_CHAINS = (
    "type filter hook forward priority 0; policy drop;",
    "type filter hook input priority 0; tcp dport 2377 drop;",
    "type filter hook input priority 0; udp dport 4789 drop;",
    "type filter hook input priority 0; th dport 7946 drop;",
)
REGISTER_SECONDS = 120


class HostFaults:
    """Each fault has a method that undoes it, or that waits until the cluster has followed it."""

    def __init__(self, lab, clocks, random):
        self.lab, self.clocks, self.random = lab, clocks, random
        self.first_addresses = {host: lab.env(host)["ADDRESS"] for host in clocks.hosts}
        self.addresses = dict(self.first_addresses)
        self.spare_numbers = itertools.cycle(range(50, 250))

    def move(self, host, address=None):
        subnet = self.addresses[host].rsplit(".", 1)[0]
        spare = (f"{subnet}.{number}" for number in self.spare_numbers)
        address = address or next(each for each in spare if each not in self.addresses.values())
        self.lab.on(host, "sh", "-ec",
                    f"ip -4 address flush dev eth0; ip address add {address}/24 dev eth0")
        self.addresses[host] = address

    def wait_until_followed(self, host, manager):
        def followed():
            node = self.lab.json(manager, "--timeout", 5, "node", "inspect", host)[0]
            return (node["Status"]["State"], node["Status"]["Addr"]) == \
                ("ready", self.addresses[host])
        wait_until(followed, f"{host} is ready at {self.addresses[host]}", REGISTER_SECONDS)

    def restore_addresses(self, manager):
        for host, address in self.first_addresses.items():
            if self.addresses[host] != address:
                self.move(host, address)
                self.wait_until_followed(host, manager)

    def narrow(self, host):
        self.lab.on(host, "ip", "link", "set", "eth0", "mtu", self.random.choice(NARROW_MTUS))

    def widen(self, host):
        self.lab.on(host, "ip", "link", "set", "eth0", "mtu", MTU)

    def skew_clock(self, host):
        self.clocks.set(self.random.choice(CLOCK_ERRORS), host)

    def correct_clock(self, host):
        self.clocks.set(0, host)

    def add_firewall(self, host):
        """Loads a ruleset as nftables.service does, which flushes Shoal's tables too."""
        self.lab.on(host, "nft", f"flush ruleset; table inet {FOREIGN_TABLE} "
                    f"{{ chain rules {{ {self.random.choice(FOREIGN_CHAINS)} }}; }}")

    def remove_firewall(self, host):
        self.lab.on(host, "nft", "delete", "table", "inet", FOREIGN_TABLE)
