"""Helpers for tests that change the addresses of the lab's hosts."""
import itertools

from lab import Refused, wait_until
from workload import Workload

SPARE_HOST_NUMBERS = itertools.count(50)  # The lab itself uses .11 to .35.


class Underlay:
    """A mixin for a ClusterTest."""

    def address(self, host):
        return self.lab.on(host, "ip", "-4", "-br", "address", "show", "eth0") \
            .stdout.split()[2].split("/")[0]

    def spare_address(self):
        return f"{self.lab.env('h1')['ADDRESS'].rsplit('.', 1)[0]}.{next(SPARE_HOST_NUMBERS)}"

    def shell(self, host, script):
        self.lab.on(host, "sh", "-ec", script)

    def set_address(self, host, address):
        self.shell(host, f"ip -4 address flush dev eth0; ip address add {address}/24 dev eth0")
        return address

    def move(self, host):
        return self.set_address(host, self.spare_address())

    def codes(self, host):
        return {item["Code"] for item in self.lab.json(host, "status", "--json")["Health"]}

    def wait_until_healthy(self, *hosts):
        def healthy():
            for host in hosts:
                if warnings := self.lab.json(host, "status", "--json")["Warnings"]:
                    raise Refused(f"{host}: {warnings}")
            return True
        wait_until(healthy, "no node has a warning")

    def wait_for_addresses(self, host, **wanted):
        """Waits until the managers list these addresses, such as DataPath, for a ready node."""
        def listed():
            node = self.lab.json("h1", "--timeout", "3", "node", "inspect", host)[0]
            return node["Status"]["State"] == "ready" and \
                wanted.items() <= node["Addresses"].items()
        wait_until(listed, f"{host} is ready at {wanted}")

    def pairs(self, first, second):
        """Attaches a workload on each host to a clear and to an encrypted overlay."""
        one, other = Workload(self, first, "one"), Workload(self, second, "other")
        for network in ("clear", "encrypted"):
            one.attach(network)
            other.attach(network)
        self.wait_for_traffic(one, other)
        return one, other

    def wait_for_traffic(self, one, other):
        for network in one.endpoints:
            one.wait_to_reach(other.ip4(network))
            other.wait_to_reach(one.ip4(network))


def create_networks(lab):
    for name, flags in (("clear", ("--opt", "encrypted=false")), ("encrypted", ())):
        lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", *flags, name)
