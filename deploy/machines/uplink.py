"""The machines' uplink. slirp4netns is their router, and opens ordinary sockets for them.

The outer machine therefore needs no interface, route or firewall rule. Its loopback address stays
out of reach, because the servers there trust their clients.
"""
import os
import select
from typing import TYPE_CHECKING

from failure import Failure
from helper import Helper
from tools import run

if TYPE_CHECKING:
    from cluster import Cluster
    from machine import Machine

SUBNET = "192.168.90.0/24"
GATEWAY, NAME_SERVER = "192.168.90.2", "192.168.90.3"  # slirp4netns takes these addresses,
MACS = ("52:55:c0:a8:5a:02", "52:55:c0:a8:5a:03")  # and derives these from them.
TAP = "uplink"
START_SECONDS = 60
# A machine with systemd can reboot by itself, so it keeps the route in its configuration.
CONFIGURE = f"""
grep -q '^nameserver' /etc/resolv.conf || echo 'nameserver {NAME_SERVER}' >/etc/resolv.conf
more=/etc/systemd/network/eth0.network.d
if [ -d /run/systemd/system ] && [ ! -e $more/uplink.conf ]; then
  mkdir -p $more
  printf '[Network]\\nGateway={GATEWAY}\\n' >$more/uplink.conf
fi
ip route show default | grep -q . || ip route add default via {GATEWAY}
"""


class Uplink:
    def __init__(self, cluster: "Cluster") -> None:
        self.fabric = cluster.fabric
        self.marker = cluster.root / "internet"
        self.router = Helper(cluster, cluster.root / "uplink")

    def is_wanted(self) -> bool:
        return bool(self.marker.exists())

    def start(self) -> None:
        if self.router.pid():
            return
        ready, report = os.pipe()
        with open(ready, "rb", buffering=0) as pipe:
            self.router.start(["slirp4netns", f"--cidr={SUBNET}", "--disable-host-loopback",
                               f"--ready-fd={report}", "--netns-type=path", self.fabric.path, TAP],
                              [report])
            os.close(report)
            if not (select.select([pipe], [], [], START_SECONDS)[0] and pipe.read(1)):
                self.router.stop()
                raise Failure(f"cannot start slirp4netns: {self.router.log.read_text()}")
        run(*self.fabric.inside("ip", "link", "set", TAP, "master", "fabric", "up"))
        # The router would answer frames that are meant for a machine that is off.
        run(*self.fabric.inside("bridge", "link", "set", "dev", TAP, "flood", "off", "mcast_flood",
                                "off"))
        for mac in MACS:
            run(*self.fabric.inside("bridge", "fdb", "replace", mac, "dev", TAP, "master",
                                    "static"))

    @staticmethod
    def configure(machine: "Machine") -> None:
        machine.must("sh", "-ec", CONFIGURE)
