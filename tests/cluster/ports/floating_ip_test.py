#!/usr/bin/env python3
"""The label shoal.floating: one node holds a LAN address for published ports."""
import json
import os
import signal
import sys
import tempfile
import time
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from containers import main
from lab import Refused, slow, wait_until
from metrics_test import PORT, Scrape
from shop import WHO, ShopTest
from web import IMAGE, TARGET, import_image
from workload import Workload

# The kernel's lifetime of the address, after which a move would have happened.
LIFETIME_SECONDS = 4
ONE_UDP_FLOW = """
import socket, sys
flow = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
flow.settimeout(0.5)
flow.bind(("", 40000))
flow.connect((sys.argv[1], 8080))
flow.send(b"?")
flow.recv(100)
"""


class FloatingIp(ShopTest):
    MANAGERS = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.subnet6 = cls.lab.env("h1")["ADDRESS6"].rsplit(":", 1)[0]
        cls.outside("ip", "address", "add", f"{cls.subnet6}:250/64", "dev", "fabric", "nodad")
        cls.ip4 = cls.client.removesuffix("250") + "245"
        cls.ip6 = f"{cls.subnet6}:245"

    def create(self, name, port, addresses, *flags):
        self.lab.shoal("h1", "service", "create", "-d", "--name", name, "--entrypoint", "sh",
                       "--stop-grace-period", "0s", "-p", f"{port}:80",
                       "-l", f"shoal.floating={addresses}", *flags, "shop", "-c", WHO)
        self.addCleanup(self.remove, name)

    def remove(self, name):
        wait_until(lambda: name not in self.lab.shoal("h1", "service", "ls").stdout.split()
                   or not self.lab.shoal("h1", "service", "rm", name), f"{name} is removed")

    def tearDown(self):
        self.doCleanups()
        self.wait_until_released(self.ip4, self.ip6)

    def wait_until_released(self, *addresses):
        wait_until(lambda: not any(map(self.holders, addresses)), "the addresses are released")

    def holders(self, address):
        return [host for host in self.hosts
                if f" {address}/" in self.lab.on(host, "ip", "-o", "address").stdout]

    def answers(self, address, port=8080):
        host = f"[{address}]" if ":" in address else address
        return self.outside("curl", "-sS", "--fail", "--connect-timeout", "0.3", "--max-time", "5",
                            f"http://{host}:{port}/").stdout

    def holder(self, address, but=None):
        """Waits until exactly one host has the address and the client gets an answer."""
        def settled():
            holders = self.holders(address)
            return len(holders) == 1 and holders != [but] and self.answers(address) and holders[0]
        return wait_until(settled, f"one host other than {but} serves {address}")

    def status(self, host):
        return self.lab.json(host, "status", "--json")

    def codes(self, host):
        return [warning["Code"] for warning in self.status(host)["Health"]]

    def took(self, address):
        """Counts how often any host has added the address."""
        return sum(self.lab.log(host, 100_000).count(f"took a floating IP address={address} ")
                   for host in self.hosts)

    def lose_link(self, host):
        # The switch's end goes down, so that the host keeps its addresses and routes.
        self.addCleanup(self.outside, "ip", "link", "set", host, "up")
        self.outside("ip", "link", "set", host, "down")

    def timed_move(self, what, holder, fault):
        began = time.monotonic()
        fault(holder)
        wait_until(lambda: set(self.holders(self.ip4)) - {holder} and self.answers(self.ip4), what)
        print(f"\n{what}: served again after {time.monotonic() - began:.1f} s", file=sys.stderr)

    def test_both_families_answer_before_and_after_a_lost_link(self):
        self.create("web", 8080, f"{self.ip4},{self.ip6}", "--mode", "global")
        wait_until(lambda: len(self.running("web")) == 3, "all tasks run")
        wait_until(lambda: self.client in self.answers(self.ip4), "the task sees the client")
        wait_until(lambda: f"Floating:   {self.ip4} on {self.holder(self.ip4)} (web)\n"
                   in self.lab.shoal("h2", "status").stdout, "status names the holder")
        first, first6 = self.holder(self.ip4), self.holder(self.ip6)
        for address, holder, peer in ((self.ip4, first, self.client),
                                      (self.ip6, first6, f"{self.subnet6}:250")):
            route = self.lab.on(holder, "ip", "route", "get", peer).stdout
            self.assertNotIn(f"src {address} ", route)
        self.timed_move("lost link", first, self.lose_link)
        self.holder(self.ip4, but=first)
        self.holder(self.ip6, but=first)

    def test_two_services_have_one_port_at_different_addresses(self):
        addresses = {"public": self.ip4, "staff": self.ip4.removesuffix("245") + "246"}
        for name, address in addresses.items():
            self.create(name, 8080, address, "--hostname", name,
                        "-l", f"shoal.publish.8080.ip={address}")
        for name, address in addresses.items():
            self.holder(address)
            for _ in range(5):
                self.assertIn(name, self.answers(address))
        for labels in ((), ("-l", f"shoal.publish.8080.ip={self.ip4}")):
            with self.assertRaisesRegex(Refused, "already in use"):
                self.create("third", 8080, self.ip4, *labels)

        # A policy or the removal of one service leaves the other alone.
        self.lab.shoal("h1", "service", "update", "-d", "--label-add",
                       "shoal.allow.published=192.0.2.0/24", "staff")
        wait_until(lambda: self.outside("curl", "-s", "-m", 1, f"{addresses['staff']}:8080",
                                        check=False).returncode, "the policy applies")
        self.assertIn("public", self.answers(self.ip4))
        self.remove("staff")
        self.wait_until_released(addresses["staff"])
        self.assertIn("public", self.answers(self.ip4))

    @slow
    def test_udp_flows_from_outside_and_from_every_node_resume_after_a_move(self):
        import_image(self.lab, self.hosts, self.files)
        self.lab.shoal("h1", "service", "create", "--name", "udp", "--mode", "global",
                       "-p", f"8080:{TARGET}/udp", "-l", f"shoal.floating={self.ip4}",
                       IMAGE, "serve", TARGET)
        self.addCleanup(self.remove, "udp")
        ends = [Workload(self, host, "client").attach("bridge") for host in self.hosts]

        def ask_from_everywhere():
            for end in ends:
                end.run("python3", "-c", ONE_UDP_FLOW, self.ip4)
            self.outside("python3", "-c", ONE_UDP_FLOW, self.ip4)
            return [self.lab.on(host, "python3", "-c", ONE_UDP_FLOW, self.ip4)
                    for host in self.hosts]

        # The holder gets no task, because a change of the backends also deletes stale flows.
        holder, = wait_until(lambda: self.holders(self.ip4), "a node holds the address")
        self.lab.shoal("h1", "service", "update", "--constraint-add", f"node.hostname!={holder}",
                       "udp")
        wait_until(ask_from_everywhere, "the flows have begun")
        self.lab.shoal("h1", "node", "update", "--availability", "drain", holder)
        self.addCleanup(self.lab.shoal, "h1", "node", "update", "--availability", "active", holder)
        wait_until(lambda: set(self.holders(self.ip4)) - {holder}, "the address moves")
        wait_until(ask_from_everywhere, "the flows go on")

    @slow
    def test_it_stays_through_restarts_and_kills(self):
        self.create("web", 8080, self.ip4, "--mode", "global")
        wait_until(lambda: len(self.running("web")) == 3, "all tasks run")
        holder, took = self.holder(self.ip4), self.took(self.ip4)
        # The holder then depends on the other nodes' tasks.
        self.lab.shoal("h1", "service", "update", "-d", "--constraint-add",
                       f"node.hostname!={holder}", "web")
        wait_until(lambda: not self.lab.shoal(holder, "ps", "-q").stdout, "the holder has no task")

        def assert_stays(seconds):
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                self.assertEqual(self.holders(self.ip4), [holder])
                time.sleep(0.5)
            self.assertEqual((self.holder(self.ip4), self.took(self.ip4)), (holder, took))

        self.assertNotIn(self.ip4, self.lab.shoal(holder, "doctor").stdout)
        self.lab("restart", holder)
        assert_stays(6)
        os.kill(int(self.lab.env(holder)["DATA_PLANE"]), signal.SIGKILL)
        assert_stays(4)
        self.addCleanup(self.lab, "start", holder)
        self.lab("kill", "--daemon-only", holder)
        assert_stays(LIFETIME_SECONDS + 3)
        # A daemon replaces a process that it cannot adopt, as in an upgrade.
        Path(self.lab.env(holder)["SOCKET"]).with_name("dataplane.sock").unlink()
        self.lab("start", holder)
        assert_stays(LIFETIME_SECONDS + 3)
        self.timed_move("both processes killed", holder, lambda host: self.lab("kill", host))
        self.holder(self.ip4, but=holder)

    @slow
    def test_it_moves_without_a_quorum_and_heals_after_a_partition(self):
        self.create("web", 8080, self.ip4, "--mode", "global")
        wait_until(lambda: len(self.running("web")) == 3, "all tasks run")
        first = self.holder(self.ip4)
        self.addCleanup(self.lab, "heal")
        self.timed_move("partition", first, lambda host: self.lab("cut", host))
        (second,) = set(self.holders(self.ip4)) - {first}
        wait_until(lambda: [m["State"] for m in self.status(first)["Members"]].count("failed") == 2,
                   "the old holder has noticed")
        self.lab("heal")
        self.assertEqual(self.holder(self.ip4), second)
        self.setUp()
        (third,) = set(self.hosts) - {first, second}
        self.addCleanup(self.lab, "start", third)
        self.lab("kill", third)
        self.timed_move("no quorum", second, self.lose_link)
        self.assertEqual(self.holder(self.ip4), first)

    @slow
    def test_a_holder_that_is_cut_off_from_the_cluster_hands_over(self):
        self.create("web", 8080, self.ip4, "--mode", "global")
        wait_until(lambda: len(self.running("web")) == 3, "all tasks run")
        first = self.holder(self.ip4)
        nodes = ", ".join(self.addresses[host] for host in self.hosts if host != first)
        self.lab.on(first, "nft", "add table ip cut; add chain ip cut in { type filter hook input "
                    f"priority 0; }}; add rule ip cut in ip saddr {{ {nodes} }} drop")
        self.addCleanup(self.lab.on, first, "nft", "delete table ip cut")
        self.holder(self.ip4, but=first)

    @slow
    def test_it_moves_on_drain_and_shutdown_and_goes_with_the_last_label(self):
        self.create("web", 8080, f"{self.ip4},{self.ip6}", "--mode", "global")
        self.create("api", 8081, self.ip4, "--mode", "global")
        wait_until(lambda: self.answers(self.ip4, 8081), "both services answer")

        def set_availability(host, availability="drain"):
            self.lab.shoal("h1", "node", "update", "--availability", availability, host)

        def shut_down(host):
            directory = Path(self.lab.env(host)["STATE_DIR"]).parent / "containers"
            self.addCleanup(self.lab.on, host, "shoald", "--resume-containers")
            self.lab.on(host, "shoald", "--stop-containers", "--containerd", self.containerd.socket,
                        "--containers-dir", directory)

        # The IPv6 address moves at least once, whichever node has it.
        first6 = self.holder(self.ip6)
        self.addCleanup(set_availability, first6, "active")
        set_availability(first6)
        self.holder(self.ip6, but=first6)
        first = self.holder(self.ip4, but=first6)
        set_availability(first6, "active")
        self.addCleanup(set_availability, first, "active")
        self.timed_move("drain", first, set_availability)
        second = self.holder(self.ip4, but=first)
        shut_down(second)
        self.assertNotIn(second, self.holders(self.ip4))
        third = self.holder(self.ip4, but=second)
        self.assertEqual(self.holder(self.ip6, but=second), third)
        set_availability(first, "active")
        self.remove("api")
        wait_until(lambda: self.status(third)["FloatingIPs"][0]["Services"] == ["web"],
                   "api is gone")
        self.assertEqual(self.holder(self.ip4), third)
        self.lab.shoal("h1", "service", "update", "-d", "--label-rm", "shoal.floating", "web")
        self.wait_until_released(self.ip4, self.ip6)

    @slow
    def test_packets_for_a_released_address_are_not_reported_as_routed_traffic(self):
        self.create("web", 8080, self.ip4)
        holder = self.holder(self.ip4)
        # The client keeps its neighbor entry, as it does when no other node announces the address.
        link = json.loads(self.lab.on(holder, "ip", "-j", "link", "show", "eth0").stdout)[0]
        entry = (self.ip4, "lladdr", link["address"], "dev", "fabric")
        self.outside("ip", "neighbor", "replace", *entry)
        self.addCleanup(self.outside, "ip", "neighbor", "del", *entry)
        self.lab.shoal("h1", "service", "update", "-d", "--label-rm", "shoal.floating", "web")
        self.wait_until_released(self.ip4)
        end = time.monotonic() + 12
        while time.monotonic() < end:
            self.assertRaises(Refused, self.answers, self.ip4)
            self.assertNotIn("forwarding-restricted", self.codes(holder))

    @slow
    def test_it_follows_a_local_task(self):
        self.create("web", 8080, self.ip4, "-l", "shoal.traffic=local",
                    "--constraint", "node.hostname==h2")
        wait_until(lambda: self.holder(self.ip4) == "h2", "the task's node holds the address")

    @slow
    def test_an_address_in_use_or_on_no_subnet_is_a_warning(self):
        foreign = [(f"{self.ip4}/24", "dev", "fabric"),
                   (f"{self.ip6}/64", "dev", "fabric", "nodad")]
        for address in foreign:
            self.outside("ip", "address", "add", *address)
        self.create("web", 8080, f"{self.ip4},{self.ip6},203.0.113.9")
        took = self.took(self.ip4) + self.took(self.ip6)
        wait_until(lambda: self.codes("h2").count("floating-ip-in-use") == 2, "both are in use")
        wait_until(lambda: any("floating-ip-no-node" in self.codes(host) for host in self.hosts),
                   "the leader warns of the third address")
        self.assertEqual(self.took(self.ip4) + self.took(self.ip6), took)
        for address in foreign:
            self.outside("ip", "address", "del", *address[:3])
        self.holder(self.ip4)
        self.holder(self.ip6)
        wait_until(lambda: "floating-ip-in-use" not in self.codes("h2"), "the warning ends")


@slow
class LastNode(ShopTest):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        config = Path(cls.enterClassContext(tempfile.TemporaryDirectory()), "shoald.toml")
        config.write_text(f'data-plane-hold = 5\nmetrics-addr = ":{PORT}"\n')
        cls.enterClassContext(mock.patch.dict(os.environ, SHOAL_LAB_CONFIG=str(config)))
        super().setUpClass()

    def addresses_of_host(self):
        return self.lab.on("h1", "ip", "-o", "address", "show", "eth0").stdout

    def test_the_hold_time_cleanup_and_leave_remove_only_the_floating_ip(self):
        floating, own = (self.client.removesuffix("250") + end for end in ("245", "246"))
        self.lab.on("h1", "ip", "address", "add", f"{own}/32", "dev", "eth0")
        before = self.addresses_of_host()
        self.lab.shoal("h1", "service", "create", "-d", "--name", "web", "--replicas", "0",
                       "-p", "8080:80", "-l", f"shoal.floating={floating},{own}", "shop")
        wait_until(lambda: floating in self.addresses_of_host(), "the address is held")
        self.assertIn("one of this host's own addresses", self.lab.shoal("h1", "status").stdout)
        wait_until(lambda: Scrape(self.lab, "h1").value("shoal_floating_ip_held", address=floating),
                   "the metric shows the holder")
        self.lab("kill", "--daemon-only", "h1")
        wait_until(lambda: self.addresses_of_host() == before, "the hold time ends")
        self.lab("start", "h1")
        wait_until(lambda: floating in self.addresses_of_host(), "the address is back")
        self.lab("stop", "--daemon-only", "h1")
        self.lab.on("h1", "shoald", "--cleanup", "--containerd", self.containerd.socket,
                    "--containers-dir", Path(self.lab.env("h1")["STATE_DIR"]).parent / "containers")
        self.assertEqual(self.addresses_of_host(), before)
        self.lab("start", "h1")
        wait_until(lambda: floating in self.addresses_of_host(), "the address is held again")
        self.lab.shoal("h1", "leave", "--force")
        self.assertEqual(self.addresses_of_host(), before)


if __name__ == "__main__":
    main()
