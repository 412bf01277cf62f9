#!/usr/bin/env python3
"""Clusters that span sites: every kind of router, and the failures of routers and relays."""
import time

import search_path  # noqa: F401
from containers import main
from encryption_test import Capture
from lab import Refused, wait_until
from sites import ECHO, MAPPING_SECONDS, NETWORK, SitesTest, Transfer
from web import IMAGE, PROGRAM, TARGET, import_image, parse

PORT = 8080
PACKETS, PACKET_BYTES = 200, 1300


class Routers(SitesTest):
    """h2 and h3 share a router. h2, h4 and h5 have the same private address."""

    HOSTS = 5
    SITES = (("h2", "h3"), ("h4",), ("h5", "--random-ports"))

    def assert_all_tasks_answer(self, command, address, port, client):
        def answered():
            asked = command(PROGRAM, "ask", "tcp", 50, 60, port, f"{client}={address}").stdout
            seen = {(each.task, each.outcome) for each in parse(asked)}
            if seen != {(host, "ok") for host in self.hosts}:
                raise Refused(str(sorted(seen)))
            return True

        wait_until(answered, f"all tasks answer {client} at {address}", deadline=60)

    def assert_services_work(self, ends):
        def check(end):
            vip, = wait_until(lambda: end.resolve("web"), f"{end.host} resolves the service")
            self.assert_all_tasks_answer(end.run, vip, TARGET, end.host)
            self.assert_all_tasks_answer(lambda *words: self.lab.on(end.host, *words),
                                         self.lab.env(end.host)["ADDRESS"], PORT, end.host)

        self.for_all(check, ends.values())

    def test_names_vips_and_the_mesh_work_before_and_after_a_long_silence(self):
        for host in self.hosts[1:]:
            self.assertIn("NAT", self.joined[host])
            self.assertIn("NAT", self.lab.shoal(host, "status").stdout)
        ends = self.workloads(self.hosts)
        import_image(self.lab, self.hosts, self.files)
        self.lab.shoal("h1", "service", "create", "-d", "--no-resolve-image", "--name", "web",
                       "--mode", "global", "--network", NETWORK, "-p", f"{PORT}:{TARGET}",
                       "--hostname", "{{.Node.Hostname}}", IMAGE, "serve", TARGET)
        self.addCleanup(wait_until, lambda: not any(
            self.lab.shoal(host, "ps", "-aq").stdout for host in self.hosts), "no task is left")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "web")
        self.assert_all_talk(ends)
        self.assert_services_work(ends)

        # Only h5's router prevents direct paths, except that to the public h1.
        def routes():
            return [(tunnel.get("DirectPaths"), tunnel.get("RelayedPaths"))
                    for tunnel in map(self.tunnel, self.hosts)]

        wanted = [(4, 0), (3, 1), (3, 1), (3, 1), (1, 3)]
        wait_until(lambda: routes() == wanted or print(routes()), "all possible paths are direct",
                   deadline=60)

        time.sleep(MAPPING_SECONDS + 15)  # The routers forget the mappings that nobody renews.
        for client, server in (("h1", "h5"), ("h2", "h4"), ("h4", "h5"), ("h3", "h2")):
            self.assertEqual(ends[client].probe(ends[server].ip4(), seconds=10), "refused")
        self.assert_services_work(ends)
        for host in self.hosts:
            self.assertEqual(self.warning_codes(host), [], host)
            self.lab.shoal(host, "doctor")
        self.assertEqual(self.lab.shoal("h1", "node", "ls", "--format", "{{.Status}}").stdout,
                         "Ready\n" * self.HOSTS)

    def test_a_node_behind_nat_cannot_become_a_manager(self):
        refused = self.lab.shoal("h1", "node", "promote", "h2", check=False)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("NAT", refused.stderr)


class Relays(SitesTest):
    """h1 and h2 are public relays. h3 and h4 cannot reach each other directly."""

    HOSTS = 4
    SITES = (("h3", "--random-ports"), ("h4", "--random-ports"))

    def setUp(self):
        self.lab.shoal("h1", "node", "update", "--label-add", "shoal.relay=true", "h2")
        self.addCleanup(self.lab, "heal")

    def wait_for_relay(self, host, peer):
        """Returns the relay through which a host sends to a peer."""
        return wait_until(lambda: next((relay for relay in ("h1", "h2") if self.metric(
            host, "shoal_tunnel_round_trip_seconds", peer=peer, relay=relay)), None),
            f"{host} reaches {peer} through a relay")

    def test_a_transfer_survives_the_loss_of_each_relay(self):
        ends = self.workloads(["h3", "h4"])
        self.assert_all_talk(ends)
        self.assertIn(f"relayed by {self.wait_for_relay('h3', 'h4')}",
                      self.lab.shoal("h1", "why", "on-h3", f"on-h4:{ECHO}").stdout)
        capture = Capture(self)
        transfer = Transfer(ends["h3"], ends["h4"])
        # After the first cut, the transfer can only use h2, which the second cut takes away.
        for relay in ("h1", "h2", "h1"):
            self.lab("cut", relay)
            transfer.assert_goes_on()
            self.lab("heal")
        wait_until(lambda: self.lab.shoal("h1", "node", "ls", "--format", "{{.Status}}").stdout ==
                   "Ready\n" * self.HOSTS, "all nodes are back")
        print(f"loss of a relay: the longest pause was {transfer.end():.1f} s")
        seen = capture.read()
        self.assertGreater(seen["frames"], 6 * Transfer.LINES)
        self.assertEqual((seen["lost"], seen["lines"], seen["vnis"]), (0, 0, {}), seen)

    def test_a_transfer_survives_new_addresses_of_the_routers(self):
        ends = self.workloads(["h1", "h3", "h4"])
        self.assert_all_talk(ends)
        transfers = {"relayed": Transfer(ends["h3"], ends["h4"]),
                     "direct": Transfer(ends["h1"], ends["h4"])}
        for host in ("h3", "h4"):
            self.lab("renumber", host)
            for transfer in transfers.values():
                transfer.assert_goes_on()
        for route, transfer in transfers.items():
            print(f"new address, {route} path: the longest pause was {transfer.end():.1f} s")
        public = self.lab.env("h4")["PUBLIC_ADDRESS"]
        wait_until(lambda: self.lab.json("h1", "node", "inspect", "h4")[0]["Addresses"]["NAT"] ==
                   public, "the leader knows the new address", deadline=60)
        self.assert_all_talk(ends)


class BrokenLink(SitesTest):
    """No host is behind a router."""

    HOSTS = 3

    def test_a_manager_bridges_it_until_it_is_repaired(self):
        ends = self.workloads(["h2", "h3"])
        self.assert_all_talk(ends)
        self.assertNotIn("PATHS", self.lab.shoal("h1", "node", "ls").stdout)
        transfer = Transfer(ends["h2"], ends["h3"])
        self.lab("cut", "h2", "h3")
        transfer.assert_goes_on()
        wait_until(lambda: "1 relayed" in self.lab.shoal("h1", "node", "ls").stdout,
                   "the list of nodes shows the relayed path")
        self.assert_all_talk(ends)
        self.lab("heal")
        wait_until(lambda: "relayed" not in self.lab.shoal("h1", "node", "ls").stdout,
                   "the path is direct again", deadline=90)
        transfer.assert_goes_on()
        print(f"broken link: the longest pause was {transfer.end():.1f} s")


class Removal(SitesTest):
    HOSTS = 3
    SITES = (("h2", "--random-ports"), ("h3", "--random-ports"))

    def test_a_removed_node_cannot_use_a_relay(self):
        ends = self.workloads(["h2", "h3"])
        self.assert_all_talk(ends)
        self.assertGreater(wait_until(lambda: self.metric("h1", "shoal_relayed_packets_total"),
                                      "the relay counts what it forwards"), 0)
        # Without its daemon, h3 does not learn of its removal, and keeps its keys and its path.
        self.lab("kill", "--daemon-only", "h3")
        self.assertEqual(ends["h3"].ping(ends["h2"].ip4(), 100), "ok")
        self.lab.shoal("h1", "node", "rm", "--force", "h3")
        ends["h3"].endpoints.clear()
        wait_until(lambda: ends["h3"].ping(ends["h2"].ip4(), 100) == "lost", "h3 is cut off")

        # The receiver would drop the packets too, so this looks at what the relay sends.
        def received(host):
            path = "/sys/class/net/eth0/statistics/rx_bytes"
            return int(self.lab.on(host, "cat", path).stdout)

        before = {host: received(host) for host in ("h1", "h2")}
        ends["h3"].run("ping", "-q", "-c", PACKETS, "-i", 0.002, "-s", PACKET_BYTES, "-W", 1,
                       ends["h2"].ip4(), check=False)
        self.assertGreater(received("h1") - before["h1"], PACKETS * PACKET_BYTES / 2)
        self.assertLess(received("h2") - before["h2"], PACKETS * PACKET_BYTES / 10)


if __name__ == "__main__":
    main()
