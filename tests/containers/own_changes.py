"""What a container with NET_ADMIN changes in its own namespace, and whether the change lasts."""
import json
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

OWN_ADDRESS, OWN_ROUTE, OWN_MAC = "198.51.100.7", "203.0.113.0/24", "02:77:00:00:00:{:02x}"
# The container's shell runs these commands.
COMMANDS = {
    "no-default": "ip route del default; ip -6 route del default; true",
    "vpn": "ip link add tun9 type bridge && ip link set tun9 up && "
           "ip route replace default dev tun9 && { ip -6 route replace default dev tun9; "
           "sleep 1; ip link del tun9; }",
    "route": f"ip route replace {OWN_ROUTE} dev {{link}}",
    "address": f"ip address add {OWN_ADDRESS}/32 dev {{link}}",
    "no-address": "ip address del {address} dev {link}",
    "mac": "ip link set {link} address {mac}",
    "down": "ip link set {link} down",
    "flap": "ip link set {link} down && ip link set {link} up",
}
WITHOUT_LINK = ("no-default", "vpn")


@dataclass
class Inside:
    """The output of `ip -json` in a container."""
    links: list[dict]
    routes: dict[int, list[dict]]

    @classmethod
    def of(cls, pid: int) -> "Inside":
        def ip(*words: str) -> list[dict]:
            return json.loads(subprocess.check_output(
                ["nsenter", f"--net=/proc/{pid}/ns/net", "ip", "-json", *words], timeout=60))
        return cls(ip("address"), {family: ip(f"-{family}", "route") for family in (4, 6)})

    def link(self, index: int) -> dict:
        return next((each for each in self.links if each["ifindex"] == index), {})

    def holder(self, address: str) -> dict:
        return next((each for each in self.links if address in addresses_of(each)), {})

    def default_families(self, link: str = "") -> set[int]:
        return {family for family, routes in self.routes.items()
                if any(each["dst"] == "default" and link in ("", each["dev"]) for each in routes)}


def addresses_of(link: dict) -> dict[str, int]:
    return {each["local"]: each["prefixlen"] for each in link["addr_info"]}


@dataclass
class OwnChange:
    index: int  # of the interface, or 0
    lasts: Callable[[Inside], bool]


def change_of_link(what: str, index: int, address: str, mac: str) -> OwnChange:
    def lasts(inside: Inside) -> bool:
        link = inside.link(index)
        return bool(link) and {
            "route": any((each["dst"], each["dev"]) == (OWN_ROUTE, link["ifname"])
                         for each in inside.routes[4]),
            "address": OWN_ADDRESS in addresses_of(link),
            "no-address": address not in addresses_of(link),
            "mac": link["address"] == mac,
            "down": "UP" not in link["flags"]}[what]
    return OwnChange(index, lasts)


def loss_of_default(families: set[int]) -> OwnChange:
    return OwnChange(0, lambda inside: not families & inside.default_families())
