#!/usr/bin/env python3
"""The guide's WireGuard gateway runs on h1, and h2 is a client outside the cluster.

The Dockerfile needs Debian's archive, so the image is assembled from the same packages instead.
"""
import re
import shutil
import sys
import tarfile
from pathlib import Path

import search_path  # noqa: F401
import containers
import transcripts
from docker_api import PACKAGES, DockerTest
from lab import SKIPPED, SOURCE, run, wait_until
from libraries import add_libraries

GUIDE = (SOURCE / "docs/guides/access.md").read_text(encoding="utf-8")
WIREGUARD = PACKAGES / "wireguard-go/usr/bin/wireguard-go"
WG = PACKAGES / "wireguard-tools/usr/bin/wg"
DNSMASQ = PACKAGES / "dnsmasq-base/usr/sbin/dnsmasq"
SERVER = ("busybox", "httpd", "-f", "-h", "/www")


def guide_command(start):
    blocks = re.findall(r"```console\nh1.*?```", GUIDE, re.DOTALL)
    return next(step.command for block in blocks for step in transcripts.parse(block)
                if step.command.startswith(start))


class WireGuardGateway(DockerTest):
    HOSTS, JOIN = 2, False

    def import_image(self):
        image = shutil.copy(self.files / "busybox.tar", self.files / "gateway.tar")
        programs = [WIREGUARD, WG, DNSMASQ, Path(shutil.which("nft"))]
        with tarfile.open(image, "a") as tar:
            for program in (*programs, SOURCE / "deploy/wireguard/gateway"):
                tar.add(program, f"usr/local/bin/{program.name}")
            tar.add("/etc/passwd", "etc/passwd")  # dnsmasq becomes the user nobody.
            add_libraries(tar, *programs)
        self.lab.shoal("h1", "import", "-c", 'CMD ["gateway"]', image, "wireguard-gateway")

    def configurations(self):
        """Returns the paths of the gateway's file and the client's, as `wg setconf` takes them."""
        values = {"HOST": self.lab.env("h1")["ADDRESS"]}
        for owner in ("GATEWAY", "CLIENT"):
            key = values[f"{owner}_PRIVATE_KEY"] = run(WG, "genkey").stdout.strip()
            values[f"{owner}_PUBLIC_KEY"] = run(WG, "pubkey", stdin=None, input=key).stdout.strip()
        paths = [self.files / "gateway.conf", self.files / "client.conf"]
        for path, text in zip(paths, re.findall(r"```ini\n(.*?)```", GUIDE, re.DOTALL)):
            text = re.sub("|".join(values), lambda word: values[word[0]], text)
            path.write_text(re.sub(r"(?m)^(Address|DNS) = .*\n", "", text))
        return paths

    def connect_client(self, configuration):
        client = self.enterContext(self.lab.start("h2", WIREGUARD, "-f", "wg0"))
        self.addCleanup(client.terminate)
        wait_until(lambda: self.lab.on("h2", WG, "setconf", "wg0", configuration), "wireguard-go")
        self.lab.on("h2", "sh", "-ec", """ip address add 192.168.77.2/32 dev wg0; ip link set wg0 up
                    ip route add 10.20.0.0/24 dev wg0; ip route add 192.168.77.1 dev wg0""")

    def page(self, name):
        answer = self.lab.on("h2", "busybox", "nslookup", "-type=a", name, "192.168.77.1").stdout
        address = re.search(r"10\.20\.0\.\d+", answer)
        return address and self.lab.on("h2", "curl", "-fsSm", 3, address[0]).stdout

    def test_a_peer_reaches_the_overlay_and_nothing_else(self):
        self.lab.shoal("h1", "init", "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        self.lab.on("h1", "sh", "-c", guide_command("shoal network create"))
        self.lab.shoal("h1", "run", "-d", "--name", "db", "--network", "shop", *SERVER)
        self.lab.shoal("h1", "service", "create", "-d", "--name", "web", "--network", "shop",
                       "--no-resolve-image", *SERVER)
        self.import_image()
        gateway, client = self.configurations()
        self.lab.on("h1", "sh", "-c", guide_command("shoal run -d --name gateway").replace(
            "/etc/wireguard/shop.conf", str(gateway)))
        wait_until(lambda: self.lab.shoal("h1", "exec", "gateway", "pidof", "dnsmasq"),
                   "the gateway runs")
        self.connect_client(client)
        for name in ("db", "web", "db.shop.shoal"):
            wait_until(lambda: self.page(name) == "the page\n", f"{name} answers")

        def ping(*command):
            return self.lab.on(*command[:-1], "ping", "-c1", "-W1", command[-1], check=False)

        # A peer chooses its own AllowedIPs.
        ways_out = self.lab.shoal("h1", "exec", "gateway", "ip", "route").stdout
        node = re.search(r"default via (\S+)", ways_out)[1]
        peer = self.lab.on("h2", WG, "show", "wg0", "peers").stdout.strip()
        self.lab.on("h2", WG, "set", "wg0", "peer", peer, "allowed-ips", "0.0.0.0/0")
        self.lab.on("h2", "ip", "route", "add", node, "dev", "wg0")
        self.assertEqual(ping("h1", "shoal", "exec", "gateway", node).returncode, 0)
        self.assertEqual(ping("h2", "busybox", node).returncode, 1)

        router = self.lab.shoal("h1", "exec", "gateway", "ip", "-4", "-o", "address").stdout
        self.lab.shoal("h1", "run", "-d", "--name", "curious", "--network", "shop", "--cap-add",
                       "NET_ADMIN", *SERVER)
        self.lab.shoal("h1", "exec", "curious", "ip", "route", "add", "192.168.77.0/24", "via",
                       re.search(r"10\.20\.0\.\d+", router)[0])
        self.assertEqual(ping("h1", "shoal", "exec", "gateway", "192.168.77.2").returncode, 0)
        self.assertEqual(ping("h1", "shoal", "exec", "curious", "192.168.77.2").returncode, 1)


if __name__ == "__main__":
    if not all(program.exists() for program in (WIREGUARD, WG, DNSMASQ)):
        print("SKIPPED: run sudo deploy/install-packages image", file=sys.stderr)
        sys.exit(SKIPPED)
    containers.main()
