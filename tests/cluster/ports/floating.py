"""Fixtures for floating addresses: a network that reserves some, holders, clients, keepalived."""
import re
import tarfile
from pathlib import Path

from containers import ContainerdTest, root_file_system
from lab import SETTLE_SECONDS, SOURCE, wait_until
from libraries import add_libraries
from workload import Workload

KEEPALIVED = Path("/var/cache/shoal-tests/packages/keepalived/usr/sbin/keepalived")
ASK = ("python3", "-SB", SOURCE / "tests/cluster/programs/ask_holder.py")
TRANSPORTS = {"clear": (), "tunnel": ("-o", "encrypted", "-o", "encryption=tunnel"),
              "esp": ("-o", "encrypted", "-o", "encryption=esp")}
# The arguments are an interface, a MAC, a number of rounds and the addresses.
ANNOUNCE = """
import socket, sys, time
link, mac, rounds, *addresses = sys.argv[1:]
mac = bytes.fromhex(mac.replace(":", ""))
for _ in range(int(rounds)):
    for address in addresses:
        if ":" in address:
            s = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
            s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
            s.bind((address, 0))
            target = socket.inet_pton(socket.AF_INET6, address)
            s.sendto(bytes([136, 0, 0, 0, 32, 0, 0, 0]) + target + bytes([2, 1]) + mac,
                     ("ff02::1", 0, 0, socket.if_nametoindex(link)))
        else:
            if "packets" not in globals():
                packets = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
            ip = socket.inet_aton(address)
            packets.sendto(bytes([0, 1, 8, 0, 6, 4, 0, 1]) + mac + ip + bytes(6) + ip,
                           (link, 0x0806, 0, 0, bytes([255] * 6)))
    time.sleep(0.001)
"""
VRRP_INSTANCE = """vrrp_instance {name} {{
  interface eth0
  virtual_router_id 51
  priority {priority}
  advert_int 0.5
  {options}
  virtual_ipaddress {{
    {address}
  }}
}}
"""


class Lan:
    """A dual-stack overlay with one reserved address of each family."""

    def __init__(self, test, name, *flags):
        test.lans = number = getattr(test, "lans", 0) + 1
        self.name = name
        self.vip4, self.vip6 = f"10.77.{number}.200", f"fd77:{number}::200"
        self.vips = (self.vip4, self.vip6)
        test.network(name, "--ipv6", "--subnet", f"10.77.{number}.0/24", "--subnet",
                     f"fd77:{number}::/64", "--aux-address", f"four={self.vip4}",
                     "--aux-address", f"six={self.vip6}", *flags)


class Client(Workload):
    """Its neighbour cache never expires, so only an announcement makes it follow a move."""

    def __init__(self, test, lan, host, name):
        super().__init__(test, host, f"{lan.name}-{name}")
        self.lan = lan
        self.attach(lan.name)
        self.run("ip", "ntable", "change", "name", "arp_cache", "dev", "eth0", *self.TIMERS)
        self.run("ip", "ntable", "change", "name", "ndisc_cache", "dev", "eth0", *self.TIMERS)

    TIMERS = ("base_reachable", 3600_000, "delay_probe", 3600_000)

    def follows(self, name, deadline=SETTLE_SECONDS):
        """Returns the time when that endpoint first answered, for each address."""
        asking = [self.start(*ASK, vip, deadline, name) for vip in self.lan.vips]
        times = []
        for vip, process in zip(self.lan.vips, asking):
            out = process.stdout.read()
            self.test.assertEqual(process.wait(), 0, f"{self.name} asked {vip} for {name}: {out}")
            times.append(float(out.split()[-2]))
        return times

    def watch(self):
        """Returns a function that returns the set of answers since this call."""
        watching = [self.start(*ASK, vip, 300) for vip in self.lan.vips]
        first = [process.stdout.readline() for process in watching]

        def answers():
            for process in watching:
                process.kill()
            lines = first + [line for process in watching for line in process.stdout]
            return {line.split()[1] for line in lines}
        return answers


class Holder(Client):
    """Answers HTTP requests with its name."""

    def __init__(self, test, lan, host, name):
        super().__init__(test, lan, host, name)
        page = test.files / self.name
        page.mkdir(exist_ok=True)
        (page / "index.html").write_text(self.name)
        self.start("busybox", "httpd", "-f", "-h", page)
        self.mac = self.link()["address"]

    def add(self, link="eth0"):
        self.run("sh", "-ec", f"ip addr replace {self.lan.vip4}/24 dev {link}; "
                 f"ip addr replace {self.lan.vip6}/64 dev {link} nodad preferred_lft 0")

    def announce(self, link="eth0", mac=None):
        self.run("python3", "-SBc", ANNOUNCE, link, mac or self.mac, 1, *self.lan.vips)

    def take(self):
        self.add()
        self.announce()

    def drop(self):
        self.run("sh", "-ec", f"ip addr del {self.lan.vip4}/24 dev eth0; "
                 f"ip addr del {self.lan.vip6}/64 dev eth0")


class FloatingTest(ContainerdTest):
    CLEAR = True
    HOSTS = 3

    def transports(self):
        """Returns the flags of each transport that this kernel has."""
        features = self.lab.json("h1", "node", "inspect", "self")[0]["Description"]["Features"]
        return {name: flags for name, flags in TRANSPORTS.items()
                if name != "esp" or "esp" in features}

    def notes(self, lan, host):
        shown = self.lab.json(host, "network", "inspect", lan.name)[0]
        return [note for note in shown.get("Notes", []) if "reserved address" in note]

    def wait_for_notes(self, lan, text, hosts=None):
        for host in hosts or self.hosts:
            wait_until(lambda: [text in note for note in self.notes(lan, host)] == [True, True],
                       f"{host} says of both addresses: {text}")

    def import_keepalived(self, *hosts):
        """The image `keepalived` has busybox, Debian's keepalived and this machine's libraries."""
        path = self.files / "keepalived.tar"
        root_file_system(path)
        with tarfile.open(path, "a", dereference=True) as tar:
            tar.add(KEEPALIVED, "bin/keepalived")
            add_libraries(tar, KEEPALIVED)
        for host in hosts:
            self.lab.shoal(host, "import", path, "keepalived")

    def keepalived(self, lan, host, priority, options=""):
        """Starts a container, whose name it returns."""
        name = f"{lan.name}-{host}"
        config = self.files / f"{name}.conf"
        config.write_text("global_defs {\n  vrrp_version 3\n}\n" + "".join(
            VRRP_INSTANCE.format(name=instance, priority=priority, options=options, address=address)
            for instance, address in (("four", f"{lan.vip4}/24"), ("six", f"{lan.vip6}/64"))))
        self.addCleanup(self.lab.shoal, host, "rm", "-f", name)
        # keepalived sets sysctls for a virtual MAC.
        rights = ("--privileged",) if "use_vmac" in options else ("--cap-add", "NET_ADMIN")
        self.lab.shoal(host, "run", "-d", "--name", name, "--network", lan.name, *rights,
                       "-v", f"{config}:/etc/keepalived/keepalived.conf:ro", "keepalived", "sh",
                       "-c", f"mkdir -p /run; rm -f /run/*.pid; echo {name} >/www/index.html; "
                       "httpd -h /www; exec keepalived --dont-fork --log-console --vrrp")
        return name

    def wait_for_vrrp(self, host, name, state):
        """Waits until both instances of that keepalived are in the state."""
        def states():
            logs = self.lab.shoal(host, "logs", name)
            return dict(re.findall(r"\((\w+)\) Entering (\w+) STATE", logs.stdout + logs.stderr))
        wait_until(lambda: states() == {"four": state, "six": state}, f"{name} is {state}")
