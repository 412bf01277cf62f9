#!/usr/bin/env python3
"""A member finds managers that it never knew, and a recovery keeps the cluster's ports."""
import os
import tempfile

import search_path  # noqa: F401
from clocks import Clocks
from docker_api import Api
from lab import ClusterTest, main, slow, wait_until
from underlay import Underlay
from workload import Workload

CONFLICT, UNAUTHENTICATED, UNAVAILABLE = 5, 6, 9


class ReturningTest(Underlay, ClusterTest):
    """Each test creates its own cluster, in which no node has a default port."""
    HOSTS = 4
    JOIN = False

    def setUp(self):
        self.addCleanup(self.dissolve)
        self.lab.shoal("h1", "init", *self.ports("h1"))

    def dissolve(self):
        self.lab("start", "all")
        for host in self.hosts:
            self.lab.shoal(host, "leave", "--force", check=False)

    def port(self, host):
        return f"{self.address(host)}:{3000 + int(host[1])}"

    def ports(self, host):
        return "--advertise-addr", self.port(host), "--gossip-port", 8000 + int(host[1])

    def token(self, manager, role="worker"):
        return self.lab.shoal(manager, "join-token", role, "-q").stdout.strip()

    def join(self, host, role="worker"):
        self.lab.shoal(host, "join", "--token", self.token("h1", role), *self.ports(host),
                       self.port("h1"))

    def node(self, manager, host):
        return self.lab.json(manager, "--timeout", "3", "node", "inspect", host)[0]

    def wait_until_ready(self, manager, host):
        def connected():
            return any(each["Connected"] for each in
                       self.lab.json(host, "status", "--json")["Managers"])
        wait_until(lambda: connected() and self.node(manager, host)["Status"]["State"] == "ready",
                   f"{host} has a session with {manager}", deadline=60)

    def replace_manager(self, off):
        """While the daemon of `off` is stopped, h4 joins and becomes the only manager. The removal
        of h1 replaces the gossip keys, so no invitation reaches `off` afterward."""
        self.lab("stop", off)
        self.join("h4", "manager")
        wait_until(lambda: self.lab.shoal("h4", "node", "demote", "h1"), "h1 is demoted")
        wait_until(lambda: self.lab.json("h4", "raft", "status", "--json")["Voters"] == 1,
                   "h4 is the only voter")
        self.lab.shoal("h1", "leave", "--force")
        self.lab.shoal("h4", "node", "rm", "--force", "h1")
        self.wait_for_new_gossip_keys(off)

    def wait_for_new_gossip_keys(self, off):
        outdated = self.gossip_keys(off)
        wait_until(lambda: not self.gossip_keys("h4") & outdated, "new gossip keys", deadline=90)

    def gossip_keys(self, host):
        lines = self.lab.on(host, "shoal-state", "gossip-keys").stdout.splitlines()
        return {line.split()[1] for line in lines[1:]}

    def backup(self):
        directory = tempfile.TemporaryDirectory(dir="/var/tmp")
        self.addCleanup(directory.cleanup)
        path = os.path.join(directory.name, "backup")
        self.lab.shoal("h1", "backup", path)
        return path

    def lose_manager(self):
        """Returns a backup of h1, which is then lost without a word to its workers."""
        path = self.backup()
        self.lab("kill", "h1")
        return path

    def addresses(self, host):
        addresses = self.node(host, "self")["Addresses"]
        return addresses["Control"], addresses["Gossip"]


class Returning(ReturningTest):
    def test_a_worker_with_a_new_address_asks_another_worker(self):
        self.join("h2")
        self.join("h3")
        self.replace_manager(off="h3")
        self.move("h3")
        self.lab("start", "h3")
        self.wait_until_ready("h4", "h3")

    @slow
    def test_join_names_the_manager_and_changes_nothing_else(self):
        self.join("h2")
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "shop")
        kept = Workload(self, "h2", "kept").attach("shop")
        before = self.node("h1", "h2")["ID"]
        self.replace_manager(off="h2")
        self.lab.shoal("h3", "init", *self.ports("h3"))
        self.lab("start", "h2")
        wait_until(lambda: "no-manager" in self.codes("h2"), "h2 warns")
        self.assertIn("`shoal join`", self.lab.shoal("h2", "status").stdout)

        ours, foreign = self.token("h4", "manager"), self.token("h3")
        for token, host, code, words in (
                (foreign, "h3", CONFLICT, "belongs to another cluster"),
                (ours, "h3", UNAUTHENTICATED, "does not match the join token"),
                (foreign, "h4", UNAUTHENTICATED, "does not match the join token"),
                (ours, "h1", UNAVAILABLE, "cannot reach a manager")):
            refused = self.lab.shoal("h2", "join", "--token", token, self.port(host), check=False)
            self.assertEqual((refused.returncode, words in refused.stderr), (code, True), refused)
        self.assertEqual(len(self.lab.json("h3", "node", "ls", "--json")), 1)

        command = ("join", "--token", ours, self.port("h4"))
        self.assertIn(f"({before}) has reconnected", self.lab.shoal("h2", *command).stdout)
        self.wait_until_ready("h4", "h2")
        self.assertEqual(self.node("h4", before)["Spec"]["Role"], "worker")
        self.assertEqual(len(self.lab.json("h4", "node", "ls", "--json")), 2)
        Workload(self, "h4", "late").attach("shop").wait_to_reach(kept.ip4())
        self.assertEqual(self.lab.shoal("h2", *command, check=False).returncode, CONFLICT)
        self.lab("restart", "h2")
        self.wait_until_ready("h4", "h2")

    def test_a_recovery_keeps_the_ports_and_one_join_brings_all_workers(self):
        self.join("h2")
        self.join("h3")
        backup = self.lose_manager()
        # The workers get no invitation, as if the gossip keys had changed since the backup.
        self.lab.on("h4", "nft", "add table inet test; add chain inet test out { type filter hook "
                    "output priority 0; }; add rule inet test out th dport { 8002, 8003 } drop; "
                    "add rule inet test out th sport 8001 drop")
        self.addCleanup(self.lab.on, "h4", "nft", "delete table inet test")
        here = self.address("h4")
        self.lab.shoal("h4", "restore", backup, "--advertise-addr", here)
        self.assertEqual(self.addresses("h4"), (f"{here}:3001", f"{here}:8001"))

        def join():
            return Api(self.lab.env("h2")["DOCKER_SOCKET"]).request("POST", "/swarm/join", {
                "JoinToken": self.token("h4"), "RemoteAddrs": [f"{here}:3001"],
                "ListenAddr": "0.0.0.0:2377"})
        wait_until(lambda: "no-manager" in self.codes("h2"), "h2 warns")
        self.assertEqual(join().status, 200)
        again = join()
        self.assertEqual((again.status, b"already part of a swarm" in again.body), (503, True))
        self.wait_until_ready("h4", "h3")

        for named, wanted in ((here, f"{here}:3001"), (f"{here}:3009", f"{here}:3009")):
            self.lab.shoal("h4", "init", "--force-new-cluster", "--advertise-addr", named)
            wait_until(lambda w=wanted: self.addresses("h4") == (w, f"{here}:8001"),
                       f"the forced cluster is at {wanted}")

    @slow
    def test_workers_follow_a_restore_at_another_address_and_other_ports(self):
        self.join("h2")
        self.join("h3")
        self.lab.shoal("h4", "restore", self.lose_manager(), *self.ports("h4"))
        self.assertEqual(self.addresses("h4"), (self.port("h4"), f"{self.address('h4')}:8004"))
        for host in ("h2", "h3"):
            self.wait_until_ready("h4", host)

    @slow
    def test_a_former_sole_manager_meets_a_restore_on_another_host(self):
        for rotated in (False, True):
            with self.subTest(gossip_keys_rotated=rotated):
                self.dissolve()
                self.lab.shoal("h1", "init", *self.ports("h1"))
                self.join("h2")
                self.join("h3")
                self.lab.shoal("h4", "restore", self.lose_manager(), *self.ports("h4"))
                self.wait_until_ready("h4", "h2")
                if rotated:
                    self.lab.shoal("h4", "node", "rm", "--force", "h3")
                    self.wait_for_new_gossip_keys(off="h1")
                self.lab("start", "h1")
                self.wait_until_ready("h4", "h1")
                self.assertEqual(self.node("h4", "h1")["Spec"]["Role"], "worker")

    @slow
    def test_a_node_that_was_removed_after_the_backup_is_reached_again(self):
        self.join("h2")
        self.join("h3")
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "shop")
        backup = self.backup()
        self.lab("stop", "h3")
        removed = self.node("h1", "h3")["ID"]
        self.lab.shoal("h1", "node", "rm", "--force", "h3")
        wait_until(lambda: removed not in self.lab.shoal("h2", "status").stdout, "h2 forgets h3")
        self.lab.shoal("h1", "leave", "--force")
        self.lab.shoal("h1", "restore", backup, "--advertise-addr", self.address("h1"))
        self.lab("start", "h3")
        for host in ("h2", "h3"):
            self.wait_until_ready("h1", host)
        near, far = (Workload(self, host, host).attach("shop") for host in ("h2", "h3"))
        near.wait_to_reach(far.ip4())

    @slow
    def test_a_manager_that_was_replaced_while_it_was_off_returns_as_a_worker(self):
        self.join("h2")
        self.join("h3", "manager")
        self.lab.shoal("h1", "node", "promote", "h2")
        wait_until(lambda: self.lab.json("h1", "raft", "status", "--json")["Voters"] == 3,
                   "there are three voters")
        self.lab("stop", "h3")
        for host, voters in (("h3", 2), ("h2", 1)):
            wait_until(lambda h=host: self.lab.shoal("h1", "node", "demote", h), "it is demoted")
            wait_until(lambda n=voters: self.lab.json("h1", "raft", "status",
                                                      "--json")["Voters"] == n, f"{voters} vote")
        self.replace_manager(off="h3")
        self.lab("start", "h3")
        self.wait_until_ready("h4", "h3")
        wait_until(lambda: not self.lab.on("h3", "ss", "-Htln", "sport = 3003").stdout,
                   "h3 has closed its cluster port")


@slow
class ExpiredCertificate(ReturningTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.clocks = Clocks(cls.lab, cls.hosts)
        cls.addClassCleanup(cls.clocks.close)
        cls.lab("restart", "all")

    def test_join_waits_for_the_renewal(self):
        self.join("h2")
        self.replace_manager(off="h2")
        self.clocks.set(91 * 24 * 3600)
        wait_until(lambda: "renewed this node's certificate" in self.lab.log("h4"), "h4 renews")
        token = wait_until(lambda: self.token("h4"), "h4 serves again")
        self.lab("start", "h2")
        wait_until(lambda: "certificate-expired" in self.codes("h2"), "h2 warns")
        self.lab.shoal("h2", "join", "--token", token, self.port("h4"))
        self.wait_until_ready("h4", "h2")


if __name__ == "__main__":
    main()
