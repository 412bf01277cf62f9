#!/usr/bin/env python3
"""The containers of 0.5.0 keep their addresses in an upgrade, and through later restarts."""
import json
import os
import signal
import unittest

from releases import BIN, RELEASES
from containers import ContainerdTest, root_file_system
from fixture import FixtureLab
from lab import main, run, wait_until
from lease_parts import Leases
from part import wait_for
from upgrade_test import ReleasedLab

RELEASE = RELEASES[4]
OVERLAY, BRIDGE = "field", "yard"


class MixedLeases(ReleasedLab):
    """h1 is the manager. Each host has a container on the overlay and on a bridge of its own."""
    RELEASE = RELEASE
    HOSTS = 3
    ORDER: tuple[str, ...] = ()

    def shoal(self, host, *words):
        """Each host's command line has the version of its daemon."""
        program = (BIN if host in self.upgraded else self.released) / "shoal"
        return self.lab.on(host, program, *words).stdout

    def inspect(self, host):
        return json.loads(self.shoal(host, "inspect", f"on-{host}"))[0]

    def inside(self, host, *command):
        """Runs a program of this machine in the container's network namespace."""
        pid = self.inspect(host)["State"]["Pid"]
        self.assertTrue(pid, f"on-{host} runs")
        return run("nsenter", f"--net=/proc/{pid}/ns/net", *command).stdout

    def leases(self, host):
        """Returns the MAC and the addresses for each network. The kernel must have the same."""
        links = {link["address"]: {each["local"] for each in link["addr_info"]}
                 for link in json.loads(self.inside(host, "ip", "-j", "address"))}
        found = {name: [each[key] for key in ("MacAddress", "IPAddress", "GlobalIPv6Address")]
                 for name, each in self.inspect(host)["NetworkSettings"]["Networks"].items()}
        self.assertEqual(found.keys(), {OVERLAY, BRIDGE})
        for mac, *addresses in found.values():
            self.assertLessEqual(set(addresses), links.get(mac, set()), f"on-{host}: {mac}")
        return found

    def processes_and_leases(self):
        return {host: (self.inspect(host)["State"]["Pid"], self.leases(host))
                for host in self.hosts}

    def expect_name(self, source, target, addresses):
        wait_for(lambda: self.inside(source, "dig", "@127.0.0.11", "+short", "+time=2", "+tries=1",
                                     f"on-{target}", "A", f"on-{target}", "AAAA").split(),
                 addresses, f"on-{source} resolves on-{target} to {addresses}")

    def expect_paths(self, host):
        """The container of `host` and the others find and reach each other in both families."""
        others = [each for each in self.hosts if each != host]
        for source, target in [pair for each in others for pair in ((each, host), (host, each))]:
            _, ip4, ip6 = self.leases(target)[OVERLAY]
            self.expect_name(source, target, [ip4, ip6])
            for address in (ip4, f"[{ip6}]"):
                wait_for(lambda: self.inside(source, "curl", "-gsSf", "--noproxy", "*", "-m", "2",
                                             f"http://{address}/hostname"),
                         f"on-{target}\n", f"on-{source} reaches on-{target} at {address}")

    def restart(self, host):
        self.shoal(host, "restart", f"on-{host}")

    def crash(self, host):
        pid = self.inspect(host)["State"]["Pid"]
        self.assertTrue(pid, f"on-{host} runs")
        os.kill(pid, signal.SIGKILL)

        def is_back():
            state = self.inspect(host)["State"]
            return state["Status"] == "running" and state["Pid"] not in (0, pid)
        wait_until(is_back, f"the restart policy starts on-{host}")

    def stop_and_start(self, host):
        self.shoal(host, "stop", f"on-{host}")
        for other in set(self.hosts) - {host}:
            self.expect_name(other, host, [])
        self.shoal(host, "start", f"on-{host}")

    def check_container(self, host):
        # Only an upgraded leader has to give a stopped container its last address.
        for step, needed in ((self.restart, {host}), (self.crash, {host}),
                             (self.stop_and_start, set(self.hosts))):
            before = self.leases(host)
            step(host)
            self.expect_paths(host)
            if needed <= self.upgraded:
                with self.subTest(step.__name__, host=host, upgraded=sorted(self.upgraded)):
                    self.expect_kept(before, self.leases(host), step != self.stop_and_start)

    def expect_kept(self, before, after, with_mac):
        first = 0 if with_mac else 1
        self.assertEqual(*({name: lease[first:] for name, lease in each.items()}
                           for each in (after, before)))

    def test_containers_keep_their_leases_and_their_peers(self):
        self.upgraded = set()
        root_file_system(self.files / "box.tar")
        self.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--ipv6", OVERLAY)
        for host in self.hosts:
            self.shoal(host, "import", self.files / "box.tar", "box")
            self.shoal(host, "network", "create", "-d", "bridge", "--ipv6", BRIDGE)
            self.shoal(host, *f"run -d --name on-{host} --hostname on-{host} --restart always "
                              f"--network {OVERLAY} --network {BRIDGE} --stop-signal KILL "
                              "box httpd -f -h /etc".split())
        for host in self.ORDER:
            before = self.processes_and_leases()
            self.replace_daemon(host, BIN)
            self.upgraded.add(host)
            wait_for(lambda: self.shoal("h1", "node", "ls", "--format", "{{.Status}}").split(),
                     ["Ready"] * self.HOSTS, "all nodes are ready")
            self.expect_paths(host)
            self.assertEqual(self.processes_and_leases(), before)
            # The container of the host that was just upgraded was last started by the release.
            for each in self.hosts:
                self.check_container(each)


class WorkersFirst(MixedLeases, ContainerdTest):
    ORDER = ("h2", "h3", "h1")


class ManagerFirst(MixedLeases, ContainerdTest):
    ORDER = ("h1", "h2", "h3")


class UpgradeWithReboot(unittest.TestCase):
    def test_restart_policies_use_the_stored_leases_without_a_manager(self):
        fixture = self.enterContext(FixtureLab())
        fixture.start(RELEASE.version)
        fixture.load(RELEASE.data)
        part, = (each for each in fixture.scenario.parts if isinstance(each, Leases))

        def expect_first_leases():
            for name in part.WITH_POLICY:
                wait_for(lambda: len(part.starts(name)), 2, f"{name} has started again")
                first, second = part.starts(name)
                self.assertEqual(second, first, name)
        fixture.lab("start", "h2")
        expect_first_leases()
        fixture.lab("start", "h1")
        part.check_traffic()
        expect_first_leases()


if __name__ == "__main__":
    main()
