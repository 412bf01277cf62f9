#!/usr/bin/env python3
"""The rotation of the root CA: under load, with nodes down, and with backups and autolock."""
import shutil
import threading

import search_path  # noqa: F401
from autolock_test import KEY
from containers import ContainerdTest, main
from demotion_test import field
from lab import SOURCE, ClusterTest, run, slow, wait_until
from pki import PEM, Pki, recovery_request
from strangers_test import PYTHON, RECOVER, RENEW
from web import IMAGE, TARGET, Outside, Visitors, import_image

PORT = 8080
RATE = 100
MANAGERS = ("h1", "h2", "h3")
CALLS = "/shoal.control.Cluster/Calls"
LIST_NODES = field(1, field(19, b""))
RAFT_CLIENT = SOURCE / "tests/cluster/programs/raft_handshake.py"


class Rotation(Pki):
    def root(self, host="h1"):
        return self.lab.shoal(host, "ca", "-q").stdout

    def roots(self, host):
        return PEM.findall((self.state(host) / "root.crt").read_text())

    def assert_only_trusts(self, root, *hosts):
        for host in hosts:
            self.assertEqual(self.roots(host), [root], host)
            run("openssl", "verify", "-CAfile", self.state(host) / "root.crt",
                self.state(host) / "node.crt")


class Writer(threading.Thread):
    """Creates and removes networks through one manager, and keeps the failures."""

    def __init__(self, lab, host):
        super().__init__()
        self.lab, self.host = lab, host
        self.done, self.failures, self.stopping = 0, [], threading.Event()

    def run(self):
        while not self.stopping.wait(0.05):
            for command in (("create", "-d", "overlay"), ("rm",)):
                said = self.lab.shoal(self.host, "network", *command, f"n{self.done}", check=False)
                if said.returncode != 0:
                    self.failures.append(said.stderr)
            self.done += 1

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.join()


@slow
class UnderLoad(Rotation, ContainerdTest):
    CLEAR = True
    HOSTS = 5
    MANAGERS = 3

    def leader(self):
        return wait_until(lambda: self.lab.json("h1", "raft", "status", "--json")["Leader"],
                          "there is a leader")

    def raft_accepts(self, manager, identity):
        said = self.lab.on(manager, PYTHON, "-B", RAFT_CLIENT, self.port(manager), identity).stdout
        return {"accepted\n": True, "refused\n": False}[said]

    def test_no_request_is_lost_and_the_old_certificates_are_refused_afterwards(self):
        self.lab.shoal("h1", "update", "--dispatcher-heartbeat", "2s")
        serving = self.hosts[:4]
        import_image(self.lab, serving, self.files)
        self.lab.shoal("h1", "service", "create", "--name", "shop", "--replicas", 4,
                       "--constraint", "node.hostname!=h5", "--update-monitor", "500ms", "-p",
                       f"{PORT}:{TARGET}", IMAGE, "serve", TARGET)
        outside = Outside(self.lab, serving)
        wait_until(lambda: all(one.outcome == "ok" for one in outside.ask(PORT, 32, RATE)),
                   "every host answers")
        tasks = self.lab.shoal("h1", "service", "ps", "-q", "shop").stdout
        leader = self.leader()
        survivor = next(host for host in MANAGERS if host != leader)
        old_root = self.root()
        old_token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        old = self.keep_identity(survivor)
        self.assertEqual(self.roots("h4"), [old_root])
        self.assertTrue(self.raft_accepts(leader, old))
        self.assertEqual(self.call(leader, old, RECOVER, recovery_request(old))[0], "OK")

        with Visitors(outside, PORT, RATE) as visitors, Writer(self.lab, survivor) as writer:
            self.lab("kill", "h5")
            rotation = self.enterContext(self.lab.start(survivor, "shoal", "ca", "--rotate"))
            self.addCleanup(rotation.kill)
            self.assertIn("rotated TLS certificates", rotation.stdout.readline())
            self.lab("kill", leader)
            wait_until(lambda: len(self.roots("h4")) == 2, "h4 trusts both roots")
            wait_until(lambda: self.lab.json(survivor, "raft", "status", "--json")["Leader"]
                       not in ("", leader), "another manager leads")
            self.lab("start", leader)
            # The rotation waits for h5, so the old root is still in use.
            wait_until(lambda: self.statuses(survivor)["h5"] == "Down", "h5 is down")
            wait_until(lambda: "waiting for nodes that are down (h5)" in self.lab.shoal(
                survivor, "node", "ls").stderr, "the managers say what they wait for")
            self.assertEqual(self.root(survivor), old_root)
            calls = self.open_call(survivor, old, CALLS)
            print(LIST_NODES.hex(), file=calls.stdin)
            self.assertRegex(calls.stdout.readline(), "^[0-9a-f]+$")
            self.lab("start", "h5")
            progress = rotation.stdout.read()
            self.assertEqual(rotation.wait(), 0, rotation.stderr.read())
            # All of this holds as soon as the command returns.
            root = self.root()
            self.assert_only_trusts(root, *self.hosts)
            self.assertEqual(calls.stdout.readline(), "UNAVAILABLE\n", "an open connection")
            self.wait_until_well()

        self.assertEqual([one for one in visitors.requests if one.outcome != "ok"], [])
        self.assertGreater(len(visitors.requests), 5 * RATE)
        self.assertEqual(writer.failures, [])
        self.assertGreater(writer.done, 3)
        self.assertEqual(self.lab.shoal("h1", "service", "ps", "-q", "shop").stdout, tasks)
        self.assertNotEqual(root, old_root)
        self.assertIn("waiting for node h5, which is down", progress)
        self.assertTrue(progress.endswith(root), progress)

        # The holder of the old certificate trusts the new root, so only the managers can refuse.
        shutil.copy(self.state("h1") / "root.crt", old)
        new = self.keep_identity(survivor)
        for manager in MANAGERS:
            with self.subTest(manager=manager):
                self.assertEqual(self.call(manager, new, CALLS, LIST_NODES)[0], "OK")
                for method in (CALLS, RENEW, "/shoal.dispatch.Dispatcher/Session"):
                    self.assertEqual(self.call(manager, old, method)[0], "UNAVAILABLE")
                self.assertTrue(self.raft_accepts(manager, new))
                self.assertFalse(self.raft_accepts(manager, old))
                worker = self.keep_identity("h4")
                self.assertEqual(self.call(manager, worker, RECOVER, recovery_request(old))[0],
                                 "UNAUTHENTICATED")
        self.lab.shoal("h5", "leave", "--force")
        refused = self.lab.shoal("h5", "join", "--token", old_token, self.port("h1"), check=False)
        self.assertIn("root CA was rotated", refused.stderr)
        self.join("h5")


class Recovery(Rotation, ClusterTest):
    HOSTS = 4
    JOIN = False

    def setUp(self):
        said = self.lab.shoal("h1", "init", "--advertise-addr", self.port("h1"), "--autolock",
                              "--dispatcher-heartbeat", "1s").stdout
        self.key = KEY.search(said).group()
        for host in self.hosts:
            self.addCleanup(self.lab.shoal, host, "leave", "--force", check=False)
        self.addCleanup(self.lab, "start", "all")

    def start_rotation(self, *up):
        self.assertEqual(self.lab.shoal("h1", "ca", "--rotate", "--detach").stdout, "")
        for host in up:
            wait_until(lambda h=host: len(self.roots(h)) == 2, f"{host} trusts both roots")

    @slow
    def test_a_node_joins_during_a_rotation_and_a_removal_ends_it(self):
        self.join("h2")
        self.lab("stop", "h2")
        self.start_rotation("h1")
        self.assertIn("rotation is in progress", self.lab.shoal("h1", "ca").stderr)
        self.join("h3", role="manager")
        self.lab.shoal("h1", "node", "rm", "--force", "h2")
        wait_until(lambda: len(self.roots("h1") + self.roots("h3")) == 2, "the rotation has ended")
        self.assert_only_trusts(self.root(), "h1", "h3")
        self.lab("start", "h2")
        self.assertIn("shoal leave --force", self.warning("h2", "root-ca-unknown"))

        # A second rotation changes the validity, while a manager is locked for a time.
        before = self.root()
        self.lab("restart", "h3")
        self.unlock("h3", self.key)
        root = self.lab.shoal("h3", "swarm", "ca", "--rotate", "-q", "--cert-expiry", "2h").stdout
        self.assertNotEqual(root, before)
        self.assert_only_trusts(root, "h1", "h3")
        self.assertEqual([run("openssl", "x509", "-checkend", seconds, "-in",
                              self.state("h3") / "node.crt", check=False).returncode
                          for seconds in (7000, 7300)], [0, 1])
        self.assertIn("from 1h", self.lab.shoal("h1", "ca", "--rotate", "--cert-expiry", "5m",
                                                check=False).stderr)

    @slow
    def test_a_locked_manager_follows_and_a_forced_cluster_finishes_the_rotation(self):
        for host in ("h2", "h3"):
            self.join(host, role="manager")
        self.join("h4")
        self.lab("restart", "h3")
        root = self.lab.shoal("h1", "ca", "--rotate", "-q").stdout
        self.assert_only_trusts(root, *self.hosts)
        self.unlock("h3", self.key)
        self.wait_until_well()

        self.lab("stop", "h4")
        self.start_rotation("h1", "h2", "h3")
        for host in ("h2", "h3"):
            self.lab("kill", host)
        self.lab.shoal("h1", "init", "--force-new-cluster")
        self.lab.shoal("h1", "node", "rm", "--force", "h2", "h3")
        self.lab("start", "h4")
        wait_until(lambda: self.root() != root and self.roots("h4") == [self.root()],
                   "the rotation has ended")
        self.wait_until_well("h1", "h4")

    def test_a_backup_from_during_or_after_a_rotation_is_restored(self):
        self.lab.shoal("h1", "update", "--autolock=false")
        for host in ("h2", "h3"):
            self.join(host)
        self.lab("stop", "h3")
        self.start_rotation("h1", "h2")
        files = self.keep_identity("h1")
        self.lab.shoal("h1", "backup", files / "during")
        self.lab("start", "h3")
        wait_until(lambda: self.roots("h3") == self.roots("h2") == [self.root()],
                   "the rotation has ended")
        root, lost = self.root(), self.lab.json("h1", "status", "--json")["NodeID"]
        self.lab.shoal("h1", "backup", files / "after")
        for backup in ("during", "after"):
            with self.subTest(backup=backup):
                self.lab.shoal("h1", "leave", "--force")
                self.lab.shoal("h1", "restore", "--advertise-addr", self.port("h1"), files / backup)
                self.lab.shoal("h1", "node", "rm", "--force", lost)
                wait_until(lambda: self.root() == root and
                           all(self.roots(host) == [root] for host in ("h1", "h2", "h3")),
                           "all nodes trust only the new root")
                self.wait_until_well("h1", "h2", "h3")


if __name__ == "__main__":
    main()
