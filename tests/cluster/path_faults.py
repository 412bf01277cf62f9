"""Plants faults on the paths between the hosts of a lab. Each fault lasts for a `with` block.

    with PathFaults(lab).blocked("h2", "h3", "4789/udp"):
        ...

Faults in the fabric are invisible to both hosts, like those of a router or a cloud's firewall.
"""
import contextlib
import itertools
import os
import subprocess

from lab import run, wait_until

# Matches VXLAN packets that carry TCP over IPv4. The offsets are bits from the UDP header.
INNER_TCP = "udp dport 4789 @th,224,16 0x0800 @th,312,8 6"
INNER_TCP_CHECKSUM = "@th,528,16"
# Every machine() has this MAC, so that the ARP caches stay right when one replaces another.
OTHER_MAC = "02:00:00:00:77:01"


class PathFaults:
    numbers = itertools.count()

    def __init__(self, lab):
        self.lab = lab
        self.fabric = lab.env("h1")["NETNS"].removesuffix("h1") + "fabric"

    @contextlib.contextmanager
    def in_fabric(self, sender, receiver, rule, both=False):
        """Applies an nftables rule to the frames from one host to another, or between them."""
        table = f"bridge fault{next(self.numbers)}"
        pairs = [(sender, receiver), (receiver, sender)][:2 if both else 1]
        rules = "".join(f'iifname "{a}" oifname "{b}" {rule}; ' for a, b in pairs)
        nft = ("nsenter", f"--net={self.fabric}", "nft")
        run(*nft, f"table {table} {{ chain c {{ type filter hook forward priority 0; {rules}}}; }}")
        try:
            yield
        finally:
            run(*nft, f"delete table {table}")

    @contextlib.contextmanager
    def on_host(self, host, hook, rule):
        """Adds an administrator's firewall, `table inet admin`, with one rule or policy."""
        self.lab.on(host, "nft", "table inet admin "
                    f"{{ chain rules {{ type filter hook {hook} priority 0; {rule}; }}; }}")
        try:
            yield
        finally:
            self.lab.on(host, "nft", "delete table inet admin")

    @contextlib.contextmanager
    def without_relay(self, manager="h1"):
        """Keeps the manager from bridging a broken link for the encrypted overlays."""
        self.lab.shoal(manager, "node", "update", "--label-add", "shoal.relay=false", manager)
        try:
            yield
        finally:
            self.lab.shoal(manager, "node", "update", "--label-rm", "shoal.relay", manager)

    def blocked(self, sender, receiver, port, both=False):
        """Drops the packets to a port such as "4789/udp"."""
        number, protocol = port.split("/")
        return self.in_fabric(sender, receiver, f"{protocol} dport {number} drop", both)

    def lossy(self, sender, receiver, percent, both=False, match="meta protocol ip"):
        """Drops a share of the packets at random."""
        return self.in_fabric(sender, receiver, f"{match} numgen random mod 100 < {percent} drop",
                              both)

    @contextlib.contextmanager
    def machine(self, address):
        """Connects a machine that is no host of the lab. Yields the prefix of its commands."""
        port = f"other{next(self.numbers)}"
        fabric = ("nsenter", f"--net={self.fabric}")
        with subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE) as holder:
            netns = f"/proc/{holder.pid}/ns/net"
            wait_until(lambda: os.readlink(netns) != os.readlink("/proc/self/ns/net"),
                       "the machine has its network namespace")
            inside = ("nsenter", f"--net={netns}")
            run(*fabric, "ip", "link", "add", port, "up", "master", "fabric", "type", "veth",
                "peer", "name", "eth0", "address", OTHER_MAC, "netns", holder.pid)
            try:
                run(*inside, "sh", "-ec",
                    f"ip link set eth0 up; ip address add {address}/24 dev eth0")
                yield inside
            finally:
                run(*fabric, "ip", "link", "del", port)

    @contextlib.contextmanager
    def duplicate_address(self, host, announced=True):
        """Gives a host's address to another machine, which may also win the hosts' ARP caches."""
        address = self.lab.env(host)["ADDRESS"]
        announce = ("busybox", "arping", "-q", "-U", "-I", "eth0")
        try:
            with self.machine(address) as inside, contextlib.ExitStack() as stack:
                if announced:
                    arping = stack.enter_context(subprocess.Popen([*inside, *announce, address]))
                    stack.callback(arping.kill)
                yield
        finally:
            self.lab.on(host, *announce, "-c", "2", address, check=False)

    def black_hole(self, one, other, mtu=1300, match=""):
        """Drops larger packets without an ICMP error.

        Shoal lowers an overlay's MTU when its echo requests find the hole. They pass, and the
        overlay stays broken, if `match` is "meta l4proto udp".
        """
        return self.in_fabric(one, other, f"{match} meta length > {mtu} drop", both=True)

    @contextlib.contextmanager
    def tcp_corrupted(self, sender, receiver):
        """Spoils the checksum of TCP inside VXLAN, as a network card with faulty offload does."""
        # With offload, a veth pair neither computes nor verifies any checksum.
        self.lab.on(sender, "ethtool", "-K", "eth0", "tx", "off")
        try:
            with self.in_fabric(sender, receiver, f"{INNER_TCP} {INNER_TCP_CHECKSUM} set 0xdead"):
                yield
        finally:
            self.lab.on(sender, "ethtool", "-K", "eth0", "tx", "on")
