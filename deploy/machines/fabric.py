"""The wire between the machines: a bridge and their taps, in a network namespace of its own.

Each machine has a second tap, its control wire: it is on no bridge, and nothing is dropped there.
"""
import subprocess
from pathlib import Path

RULES = Path(__file__).parents[1] / "common/fabric.nft"
TABLE = "bridge shoal_lab"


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

    def is_made(self):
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
        if known.stdout:
            return
        self.unplug(machine)
        _ip(self.name, [f"tuntap add {machine.name} mode tap",
                        f"link set {machine.name} master fabric up",
                        f"tuntap add {machine.wire} mode tap",
                        f"addr add {machine.caller_address}/30 dev {machine.wire}",
                        f"link set {machine.wire} up",
                        f"neigh replace {machine.control_address} lladdr {machine.mac(1)} "
                        f"dev {machine.wire} nud permanent"])

    def unplug(self, machine):
        for tap in (machine.name, machine.wire):
            subprocess.run(["ip", "-n", self.name, "link", "del", tap], check=False,
                           stderr=subprocess.DEVNULL)

    def cut(self, name: str, others: list[str]) -> None:
        if others:
            pairs = ", ".join(f"{name} . {other}, {other} . {name}" for other in others)
            self._rules(f"add element {TABLE} apart {{ {pairs} }}")
        else:
            self._rules(f"add element {TABLE} alone {{ {name} }}")

    def heal(self) -> None:
        self._rules(f"flush set {TABLE} alone\nflush set {TABLE} apart")

    def _rules(self, text):
        subprocess.run(self.inside("nft", "-f", "-"), input=text, text=True, check=True)

    def remove(self):
        if self.path.exists():
            subprocess.run(["ip", "netns", "del", self.name], check=True)
