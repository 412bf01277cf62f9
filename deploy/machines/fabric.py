"""The wire between the machines: a bridge and their taps, in a network namespace of its own.

Each machine has a second tap, its control wire: it is on no bridge, and nothing is dropped there.
"""
import json
import subprocess
from collections.abc import Iterable
from pathlib import Path

RULES = Path(__file__).parents[1] / "common/fabric.nft"
TABLE = "bridge shoal_lab"
OUTER_MAC = "52:54:00:90:ff:00"  # of every control tap, so that a restored machine still knows it
# A cut is an element of one of the table's sets: the set's name, and then one or two machines.
Cut = tuple[str, ...]


def _ip(namespace, lines):
    subprocess.run(["ip", "-n", namespace, "-batch", "-"], input="\n".join(lines), text=True,
                   check=True)


class Fabric:
    def __init__(self, name: str) -> None:
        self.name = name
        self.path = Path("/run/netns", name)

    def inside(self, *command: object) -> list[str]:
        """The command line that runs a command in the fabric's network namespace."""
        return ["nsenter", f"--net={self.path}", "--", *map(str, command)]

    def is_made(self) -> bool:
        return self.path.exists() and not subprocess.run(
            self.inside("nft", f"list table {TABLE}"), capture_output=True, check=False).returncode

    def make(self):
        subprocess.run(["ip", "netns", "add", self.name], check=True)
        _ip(self.name, ["link set lo up",
                        "link add fabric type bridge stp_state 0 forward_delay 0 mcast_snooping 0",
                        "link set fabric up"])
        subprocess.run(self.inside("nft", "-f", RULES), check=True)
        for switch in Path("/proc/sys/net/bridge").glob("bridge-nf-call-*"):
            subprocess.run(self.inside("sh", "-c", f"echo 0 >{switch}"), check=True)

    def plug(self, machine):
        """Keeps a complete pair of taps, and with it what a test has set on them."""
        known = subprocess.run(["ip", "-n", self.name, "neigh", "show", "dev", machine.wire, "nud",
                                "permanent"], capture_output=True, check=False)
        if known.stdout and OUTER_MAC in self._link(machine.wire):
            return
        self.unplug(machine)
        _ip(self.name, [f"tuntap add {machine.name} mode tap",
                        f"link set {machine.name} master fabric up",
                        f"tuntap add {machine.wire} mode tap",
                        f"addr add {machine.caller_address}/30 dev {machine.wire}",
                        f"link set {machine.wire} address {OUTER_MAC} mtu 65000 up",
                        f"neigh replace {machine.control_address} lladdr {machine.mac(1)} "
                        f"dev {machine.wire} nud permanent"])

    def _link(self, name):
        return subprocess.run(["ip", "-n", self.name, "link", "show", name], capture_output=True,
                              text=True, check=False).stdout

    def unplug(self, machine):
        for tap in (machine.name, machine.wire):
            subprocess.run(["ip", "-n", self.name, "link", "del", tap], check=False,
                           stderr=subprocess.DEVNULL)

    def cuts(self) -> set[Cut]:
        listed = subprocess.run(self.inside("nft", "-j", f"list table {TABLE}"), check=False,
                                capture_output=True).stdout
        sets = [entry["set"] for entry in json.loads(listed or "{}").get("nftables", [])
                if "set" in entry]
        return {(each["name"], *([element] if isinstance(element, str) else element["concat"]))
                for each in sets for element in each.get("elem", [])}

    def set_cuts(self, cuts: Iterable[Cut]) -> None:
        """Replaces all cuts in one step. It also renews the rules of an earlier release."""
        lines = [f"delete table {TABLE}", RULES.read_text()]
        lines += [f"add element {TABLE} {kind} {{ {' . '.join(names)} }}" for kind, *names in cuts]
        subprocess.run(self.inside("nft", "-f", "-"), input="\n".join(lines) + "\n", text=True,
                       check=True)

    def remove(self) -> None:
        if self.path.exists():
            subprocess.run(["ip", "netns", "del", self.name], check=True)
