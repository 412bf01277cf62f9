#!/usr/bin/env python3
"""The control plane of nodes behind NAT: their recognition, their device and their warnings."""
import re

import search_path  # noqa: F401
from containers import main, root_file_system
from lab import wait_until
from sites import NETWORK, SitesTest
from workload import Workload

LINK = "shoal_nat"


class NatTest(SitesTest):
    INIT_FLAGS = ("--encrypt-by-default=false",)

    def virtual_address(self, host):
        shown = self.lab.on(host, "ip", "-br", "-4", "address", "show", LINK, check=False).stdout
        found = re.search(r"(247\.83\.\d+\.\d+)/16", shown)
        return found and found[1]

    def is_behind_nat(self, host):
        return "behind NAT at" in self.lab.shoal(host, "status").stdout

    def remedy(self, host, code):
        """Waits for the warning, and returns the commands of its remedy."""
        def found():
            return [each for each in self.lab.json(host, "status", "--json")["Health"]
                    if each["Code"] == code]

        warning, = wait_until(found, f"{host} warns of {code}", deadline=60)
        return [command.split() for command in re.findall("`(.*?)`", warning["Remedy"])]

    def wait_until_healthy(self):
        wait_until(lambda: not any(map(self.warning_codes, self.hosts)), "no node has a warning",
                   deadline=60)

    def leftovers(self, host):
        shown = self.lab.on(host, "sh", "-c", "ip link; ip rule; nft list tables").stdout
        return re.findall(r"shoal[-_]nat|247\.83", shown)


class OneSite(NatTest):
    SITES = (("h2",),)

    def test_1_the_remedy_for_a_clear_overlay(self):
        self.network("clear")
        ends = [Workload(self, host, f"on-{host}").attach("clear") for host in self.hosts]
        self.remedy("h1", "nat-cuts-network")
        update, = self.remedy("h2", "nat-cuts-network")
        self.lab.on("h1", *update)
        ends[0].wait_to_reach(ends[1].ip4())
        self.wait_until_healthy()

    def test_2_the_remedy_for_the_ingress_network(self):
        root_file_system(self.files / "busybox.tar")
        self.lab.shoal("h2", "import", self.files / "busybox.tar", "busybox")

        def remove():
            self.lab.shoal("h1", "service", "rm", "web")
            wait_until(lambda: not self.lab.shoal("h2", "ps", "-aq").stdout, "no task is left")

        self.lab.shoal("h1", "service", "create", "--no-resolve-image", "--name", "web", "-p",
                       "8080:80", "--constraint", "node.hostname==h2", "--stop-signal", "KILL",
                       "busybox", "httpd", "-f")
        self.addCleanup(remove)
        update, = self.remedy("h2", "nat-cuts-network")
        self.lab.on("h1", *update)
        connect = f"import socket; socket.create_connection(('{self.manager}', 8080), 1)"
        wait_until(lambda: self.lab.on("h1", "python3", "-c", connect, check=False).returncode == 0,
                   "the manager reaches the task behind NAT")
        self.wait_until_healthy()

    def test_3_the_remedy_for_a_missing_relay(self):
        self.lab.shoal("h1", "node", "update", "--label-add", "shoal.relay=false", "h1")
        command, = self.remedy("h2", "no-relay")
        self.lab.on("h1", *command[:-1], "h1")
        self.wait_until_healthy()

    def test_4_the_virtual_network_carries_only_the_hosts_gossip(self):
        addresses = [self.virtual_address(host) for host in self.hosts]
        self.network(NETWORK, "--opt", "encrypted")
        workload = Workload(self, "h1", "inside").attach(NETWORK)
        self.assertEqual(workload.probe(self.manager, 7946), "open")
        for address in addresses:
            self.assertEqual(workload.probe(address, 7946), "lost")

        def connects(port):
            connect = f"import socket; socket.create_connection(('{addresses[0]}', {port}), 1)"
            return self.lab.on("h2", "python3", "-c", connect, check=False).returncode == 0

        self.assertFalse(connects(2377))
        for damage in (f"ip link delete {LINK}", f"ip link set {LINK} down",
                       f"ip address flush dev {LINK}", "nft delete table inet shoal-nat"):
            self.lab.on("h1", *damage.split())
            wait_until(lambda: connects(7946) and not connects(2377), f"`{damage}` is repaired")

    def test_5_leave_and_cleanup_remove_the_device_and_its_rules(self):
        self.assertEqual(len(set(self.leftovers("h2"))), 3)
        address = self.virtual_address("h2")
        self.lab("stop", "--daemon-only", "h2")
        self.lab.on("h2", "shoald", "--cleanup")
        self.assertEqual(self.leftovers("h2"), [])
        self.lab("start", "h2")
        wait_until(lambda: self.virtual_address("h2") == address, "the address returns")
        node = self.node_id("h2")
        self.lab.shoal("h2", "leave", "--force")
        self.assertEqual(self.leftovers("h2"), [])
        self.lab.shoal("h1", "node", "rm", "--force", node)
        wait_until(lambda: not self.leftovers("h1"), "the manager needs no device any more")

    def test_6_a_manager_cannot_join_from_behind_nat(self):
        self.lab.shoal("h2", "leave", "--force", check=False)
        token = self.lab.shoal("h1", "join-token", "manager", "-q").stdout.strip()
        nodes = self.lab.shoal("h1", "node", "ls", "-q").stdout
        refused = self.lab.shoal("h2", "join", "--token", token, self.manager, check=False)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("behind NAT", refused.stderr)
        wait_until(lambda: self.lab.shoal("h1", "node", "ls", "-q").stdout == nodes,
                   "the refused node is removed", deadline=60)
        self.assertIn("behind NAT", self.join("h2"))


class WithoutRelay(NatTest):
    HOSTS = 3
    SITES = (("h2", "--random-ports"), ("h3", "--random-ports"))

    def test_why_names_the_missing_relay(self):
        self.assert_all_talk(self.workloads(("h2", "h3"), "--opt", "encrypted"))
        self.lab.shoal("h1", "node", "update", "--label-add", "shoal.relay=false", "h1")
        wait_until(lambda: "[no-relay]" in self.lab.shoal(
            "h1", "why", "on-h3", "on-h2", check=False).stdout, "why names the missing relay", 60)


class WithoutManagers(NatTest):
    """h4 is a public worker and a relay, and listens on only one address."""

    HOSTS = 4
    SITES = (("h2", "--random-ports"), ("h3", "--random-ports"))

    @classmethod
    def join(cls, host):
        token = cls.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        flags = ["--listen-addr", cls.lab.env(host)["ADDRESS"]] if host == "h4" else []
        return cls.lab.shoal(host, "join", "--token", token, *flags, cls.manager).stdout

    def test_a_restarted_node_learns_new_endpoints_through_a_workers_relay(self):
        self.lab.shoal("h1", "node", "update", "--label-add", "shoal.relay=true", "h4")
        ends = self.workloads(self.hosts[1:], "--opt", "encrypted")
        self.assert_all_talk(ends)
        self.lab("stop", "h1")
        self.addCleanup(self.lab, "start", "h1")
        self.lab("kill", "h2")
        self.lab.on("h2", "ip", "link", "delete", LINK)
        self.lab("start", "h2")
        self.assert_all_talk(ends)


class Moves(NatTest):
    """h2's session comes from another address, as it does through a proxy."""

    def test_only_a_node_that_the_leader_cannot_reach_is_behind_nat(self):
        proxy = self.manager.rsplit(".", 1)[0] + ".250"
        self.lab.on("h2", "sh", "-ec", f"""
            ip address add {proxy}/32 dev eth0
            nft 'table ip proxy {{ chain out {{ type nat hook postrouting priority 100
                                                tcp dport 2377 snat to {proxy}; }}; }}'""")
        self.lab.shoal("h2", "leave")
        self.assertNotIn("NAT", self.join("h2"))
        ends = self.workloads(self.hosts, "--opt", "encrypted")
        self.assert_all_talk(ends)
        self.assertEqual(self.leftovers("h1"), [])

        self.lab.on("h2", "nft", """table ip router { chain in {
            type filter hook input priority 0; iifname eth0 th dport 7946 drop; }; }""")
        self.lab("restart", "h2")
        wait_until(lambda: self.is_behind_nat("h2"), "h2 is behind NAT", deadline=60)
        late = Workload(self, "h2", "late").attach(NETWORK)
        self.assert_all_talk({**ends, "late": late})

        self.lab.on("h2", "nft", "delete table ip router")
        wait_until(lambda: not self.is_behind_nat("h2") and not self.leftovers("h1"),
                   "h2 is no longer behind NAT", deadline=60)
        self.assert_all_talk(ends)


if __name__ == "__main__":
    main()
