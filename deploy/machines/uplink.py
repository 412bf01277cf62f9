"""The machines' uplink. slirp4netns is their router, and opens ordinary sockets for them.

The outer machine therefore needs no interface, route or firewall rule. Its loopback address stays
out of reach, because the servers there trust their clients.
"""
from helper import Helper
from tools import run
from workspace import Workspace

SUBNET = "192.168.90.0/24"
GATEWAY, NAME_SERVER = "192.168.90.2", "192.168.90.3"  # slirp4netns takes these addresses,
MACS = ("52:55:c0:a8:5a:02", "52:55:c0:a8:5a:03")  # and derives these from them.
TAP = "uplink"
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
    def __init__(self, workspace: Workspace) -> None:
        self.fabric = workspace.fabric
        self.marker = workspace.root / "internet"
        self.router = Helper(workspace, workspace.root / "uplink")

    def is_wanted(self) -> bool:
        return bool(self.marker.exists())

    def start(self) -> None:
        if self.router.pid():
            return
        self.router.start_and_wait("slirp4netns", lambda ready: [
            "slirp4netns", f"--cidr={SUBNET}", "--disable-host-loopback", f"--ready-fd={ready}",
            "--netns-type=path", self.fabric.path, TAP])
        run(*self.fabric.inside("ip", "link", "set", TAP, "master", "fabric", "up"))
        # The router would answer frames that are meant for a machine that is off.
        run(*self.fabric.inside("bridge", "link", "set", "dev", TAP, "flood", "off", "mcast_flood",
                                "off"))
        for mac in MACS:
            run(*self.fabric.inside("bridge", "fdb", "replace", mac, "dev", TAP, "master",
                                    "static"))
