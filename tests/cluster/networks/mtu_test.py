#!/usr/bin/env python3
"""Narrow underlays, such as a VPN's. A veth pair drops oversized frames without an ICMP error."""
import sys
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from shop import ShopTest
from workload import Workload

BIG = 200_000
SERVE_BIG = (f"mkdir -p /srv; head -c {BIG} /dev/zero >/srv/big; "
             "exec httpd -f -p '[::]:80' -h /srv")
# Prints the MSS that the other end of a new connection has announced, less TCP's options.
PRINT_MSS = ("import socket, sys; c = socket.create_connection((sys.argv[1], sys.argv[2]), 5); "
             "print(c.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG))")


class NarrowTest(ShopTest):
    HOSTS = 2

    def set_mtu(self, mtu, *hosts):
        for host in hosts or self.hosts:
            self.lab.on(host, "ip", "link", "set", "eth0", "mtu", mtu)

    def narrow(self, mtu, *hosts):
        self.addCleanup(self.set_mtu, 1500, *hosts)
        self.set_mtu(mtu, *hosts)

    def publish_big(self, host, *flags):
        self.service("big", "--detach", "--entrypoint", "sh", "--publish", "8080:80",
                     "--stop-grace-period", "0s", "--constraint", f"node.hostname=={host}", *flags,
                     command=("-c", SERVE_BIG))

    def curl(self, address):
        return self.outside("curl", "-sS", "--noproxy", "*", "--max-time", 3,
                            f"http://{address}:8080/big", check=False)

    def wait_for_big(self, *addresses):
        for address in addresses or self.addresses.values():
            wait_until(lambda a=address: len(self.curl(a).stdout) == BIG,
                       f"a large answer passes through {address}")

    def status(self, host):
        return self.lab.shoal(host, "status").stdout

    def assert_transfer(self, client, address):
        client.wait_to_reach(address)
        result = client.traffic("send", address, 7, BIG, timeout=30)
        self.assertEqual(result["sent"], result["received"])


class Ipv4Underlay(NarrowTest):
    CLEAR = True

    def test_the_routing_mesh_falls_back_to_ipv4_at_1280_and_returns_to_ipv6(self):
        h1_v6 = self.lab.env("h1")["ADDRESS6"]
        self.outside("ip", "address", "replace", h1_v6.split("::")[0] + "::fa/64", "dev", "fabric",
                     "nodad")
        self.narrow(1280)
        self.publish_big("h2")
        self.wait_for_big()
        self.assertEqual(self.curl(f"[{h1_v6}]").returncode, 7, "refused, so clients fall back")
        wait_until(lambda: "refuse IPv6 clients" in self.status("h1"), "h1 warns")
        self.set_mtu(1500)
        self.wait_for_big(f"[{h1_v6}]", *self.addresses.values())
        wait_until(lambda: "refuse IPv6 clients" not in self.status("h1"), "the warning clears")
        self.set_mtu(1280)
        wait_until(lambda: "refuse IPv6 clients" in self.status("h1"), "h1 warns again")
        self.wait_for_big()

    def test_a_task_on_a_wide_node_answers_through_a_narrow_node(self):
        self.narrow(1280, "h2")
        self.publish_big("h1")
        self.wait_for_big()
        ask = (sys.executable, "-c", PRINT_MSS, self.addresses["h2"], 8080)
        wait_until(lambda: int(self.outside(*ask).stdout) <= 1280 - 50 - 40, "the MSS fits")

    def test_a_dual_stack_overlay_keeps_ipv4_and_refuses_new_endpoints(self):
        self.network("dual", "--ipv6")
        server = Workload(self, "h2", "server").attach("dual")
        client = Workload(self, "h1", "client").attach("dual")
        server.serve("sink", 7)
        self.narrow(1301)
        wait_until(lambda: client.link()["mtu"] == server.link()["mtu"] == 1251, "both follow")
        self.assert_transfer(client, server.ip4())
        wait_until(lambda: "network dual carries only IPv4" in self.status("h1"), "h1 warns")
        late = Workload(self, "h1", "late")
        refused = self.lab.shoal("h1", "attach", "dual", "--netns", late.netns, "--name", "late",
                                 check=False)
        self.assertIn("use a network without IPv6, or raise the underlay's MTU by 29",
                      refused.stderr)
        self.set_mtu(1500)
        self.assert_transfer(client, server.ip6())

    def test_bridges_and_the_gateway_bridge_clamp_the_mss_to_the_uplink(self):
        self.lab.shoal("h1", "network", "create", "-d", "bridge", "local")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "local")
        self.network("outbound")
        server = Workload(self, "h2", "server").attach("bridge", "--publish", "7007:7")
        server.serve("echo", 7)
        clients = [Workload(self, "h1", name).attach(name) for name in ("local", "outbound")]

        def announced(client):
            return int(client.run(sys.executable, "-c", PRINT_MSS, self.addresses["h2"],
                                  7007).stdout)

        self.assertGreater(announced(clients[0]), 1400)
        # The server's host clamps for inbound connections, and the client's for outbound ones.
        for host in self.hosts:
            self.narrow(1400, host)
            for client in clients:
                self.assertLessEqual(announced(client), 1400 - 40, (host, client.name))
            self.set_mtu(1500, host)

    @slow
    def test_unusable_mtu_backs_off_and_recovers(self):
        """Runs last, because eth0 loses its IPv6 address."""
        log = Path(self.lab.env("h2")["LOG"])
        failure = "cannot attach the ingress endpoint"
        before = log.read_text().count(failure)
        self.narrow(600)
        begun = time.monotonic()
        self.publish_big("h2", "--restart-delay", "0s")
        wait_until(lambda: log.read_text().count(failure) >= before + 3, "three attempts")
        self.assertGreater(time.monotonic() - begun, 1 + 2)
        self.assertIn("IPv4 needs 576", self.status("h2"))
        self.set_mtu(1001)
        self.wait_for_big()


@slow
class Ipv6Underlay(NarrowTest):
    JOIN = False

    def setUp(self):
        self.set_mtu(1280)
        first, second = (self.lab.env(host)["ADDRESS6"] for host in self.hosts)
        self.lab.shoal("h1", "init", "--advertise-addr", first)
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h2", "join", "--advertise-addr", second, "--token", token,
                       f"[{first}]:2377")

    def test_published_and_encrypted_traffic_passes_at_1280(self):
        self.publish_big("h2")
        self.wait_for_big()
        self.network("secret", "--opt", "encrypted")
        server = Workload(self, "h2", "server").attach("secret")
        server.serve("sink", 7)
        self.assert_transfer(Workload(self, "h1", "client").attach("secret"), server.ip4())


if __name__ == "__main__":
    main()
