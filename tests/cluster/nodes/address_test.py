#!/usr/bin/env python3
"""Nodes follow a new address, hostname or MTU without leaving the cluster."""
import search_path  # noqa: F401
from containers import main
from lab import ClusterTest, slow, wait_until
from shop import ShopTest
from underlay import Underlay, create_networks


class OneManager(Underlay, ShopTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        create_networks(cls.lab)

    def containers(self):
        """A restarted task would have another container."""
        return self.lab.shoal("h2", "ps", "-aq").stdout.split()

    def test_a_worker_and_the_manager_move_under_a_service(self):
        self.who("web", "-p", "8080:80", "--constraint", "node.hostname==h2")
        one, other = self.pairs("h1", "h2")
        before = self.containers()
        self.assertEqual(len(before), 1)
        for mover in ("h2", "h1"):
            new = self.addresses[mover] = self.move(mover)
            self.wait_for_addresses(mover, Gossip=f"{new}:7946", DataPath=new)
            self.wait_for_traffic(one, other)
            for host in self.hosts:
                wait_until(lambda h=host: self.asked(h) == (self.client, "h2-1"),
                           f"the published port answers on {host}")
            self.wait_until_healthy(*self.hosts)
            self.assertNotIn("are not safe", self.lab.log(mover, 200))
        wait_until(lambda: f"{new}:2377" in self.lab.shoal("h1", "raft", "status").stdout,
                   "raft has the new address")
        self.assertEqual(self.containers(), before)

    @slow
    def test_nodes_move_while_their_daemons_are_stopped(self):
        one, other = self.pairs("h1", "h3")
        for mover in ("h3", "h1"):
            # The worker must find the manager although both daemons start from their disks.
            self.lab("stop", "h1", "h3")
            new = self.addresses[mover] = self.move(mover)
            self.lab("start", "h1", "h3")
            self.wait_for_addresses(mover, DataPath=new)
            self.wait_for_traffic(one, other)
            self.wait_until_healthy(*self.hosts)

    @slow
    def test_an_address_that_is_late_at_boot_is_waited_for(self):
        one, other = self.pairs("h1", "h2")
        address = self.address("h2")
        self.shell("h2", "ip -4 address flush dev eth0")
        self.lab("restart", "h2")
        wait_until(lambda: "address-missing" in self.codes("h2"), "h2 warns")
        self.set_address("h2", address)
        self.wait_for_traffic(one, other)
        self.wait_until_healthy("h2")
        self.wait_for_addresses("h2", DataPath=address)

    @slow
    def test_a_new_hostname_reaches_the_managers_and_new_tasks(self):
        def rename(name):
            self.lab.on("h3", "hostname", name)
            wait_until(lambda: name in self.lab.shoal("h1", "node", "ls", "--format",
                                                      "{{.Hostname}}").stdout.split(),
                       f"node ls shows {name}")
        self.addCleanup(rename, "h3")
        rename("renamed")
        self.who("web", "-p", "8080:80", "--constraint", "node.hostname==renamed")
        wait_until(lambda: self.asked("h3")[1] == "renamed-1", "the template has the new name")

    def test_endpoints_follow_the_mtu_down_and_up(self):
        one, other = self.pairs("h1", "h2")
        overhead = {network: 1500 - one.link(network)["mtu"] for network in one.endpoints}
        for mtu in (1400, 1500):
            for host in self.hosts:
                self.lab.on(host, "ip", "link", "set", "eth0", "mtu", mtu)
            for network, less in overhead.items():
                wait_until(lambda n=network, size=mtu - less:
                           one.link(n)["mtu"] == other.link(n)["mtu"] == size and
                           one.ping(other.ip4(n), size) == "ok",
                           f"{network} carries {mtu - less} bytes")


class NoManager(Underlay, ClusterTest):
    """The workers move while h1, the only manager, is down. h4 keeps its address."""
    HOSTS = 4

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        create_networks(cls.lab)

    def lose_manager(self):
        one, other = self.pairs("h2", "h3")
        self.addCleanup(self.return_manager, one, other)
        self.lab("kill", "h1")
        return one, other

    def return_manager(self, one, other):
        self.lab("start", "h1")
        for host in ("h2", "h3"):
            self.wait_for_addresses(host, DataPath=self.address(host))
        self.wait_for_traffic(one, other)

    def test_an_encrypted_overlay_follows_a_worker_there_and_back(self):
        one, other = self.lose_manager()
        home = self.address("h3")
        for address in (self.spare_address(), home):
            self.set_address("h3", address)
            self.wait_for_traffic(one, other)

    @slow
    def test_both_ends_move_and_a_daemon_restarts(self):
        one, other = self.lose_manager()
        self.move("h2")
        self.move("h3")
        self.wait_for_traffic(one, other)
        self.lab("restart", "h2")
        self.wait_for_traffic(one, other)


@slow
class ThreeManagers(Underlay, ClusterTest):
    HOSTS = MANAGERS = 3

    def leader(self):
        rows = self.lab.shoal("h1", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")
        return next(row.split()[0] for row in rows.stdout.splitlines() if "Leader" in row)

    def wait_for_members(self):
        addresses = [f"{self.address(host)}:2377" for host in self.hosts]
        for host in self.hosts:
            def settled(h=host):
                members = self.lab.shoal(h, "--timeout", "3", "raft", "status").stdout
                nodes = self.lab.shoal(h, "--timeout", "3", "node", "ls").stdout
                return all(address in members for address in addresses) and \
                    nodes.count("Reachable") == 2 and nodes.count("Ready") == 3
            wait_until(settled, f"{host} has the members {addresses}")

    def test_the_leader_moves(self):
        self.move(self.leader())
        self.wait_for_members()

    def test_both_followers_move_at_the_same_time(self):
        """No quorum exists at the old addresses to commit the new ones."""
        for host in set(self.hosts) - {self.leader()}:
            self.move(host)
        self.wait_for_members()


if __name__ == "__main__":
    main()
