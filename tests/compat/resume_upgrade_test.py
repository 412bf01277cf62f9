#!/usr/bin/env python3
"""A node resumes its session with a leader of another release."""
import os
import signal
import time

from releases import BIN
from lab import main, wait_until
from shop import ShopTest
from upgrade_test import ReleasedLab

SLEEPER = ("--network", "host", "--stop-grace-period", "0s", "--entrypoint", "sleep")
PATIENCE = 180  # seconds, for a busy machine
STALL_SECONDS = 5  # Gossip marks the node as failed, and only its beacons keep it.


class Resuming(ReleasedLab, ShopTest):
    """One node is upgraded. Each node runs a task of the global service `agent`."""
    UPGRADED = "h1"
    HOSTS = 4

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", *arguments, check=check)

    def start(self):
        self.shoal("update", "--dispatcher-heartbeat", "1s")
        self.service("agent", "--mode", "global", *SLEEPER, command=["1000"])
        self.replace_daemon(self.UPGRADED, BIN)
        wait_until(lambda: not self.shoal("node", "ls").stderr, "a quorum")
        self.setUp()

    def containers(self):
        return {host: self.lab.shoal(host, "ps", "-q").stdout.split() for host in self.hosts}

    def programs_of(self, host):
        return BIN if host == self.UPGRADED else self.released

    def answers(self, port):
        """Returns the tasks that answer on h4's port."""
        url = f"http://{self.addresses['h4']}:{port}/"
        asked = (self.outside("curl", "-sfm2", url, check=False) for _ in range(30))
        return {each.stdout.split()[-1] if each.stdout else "none" for each in asked}

    def expect_tasks(self, port, count):
        wait_until(lambda: len(found := self.answers(port)) == count and "none" not in found,
                   f"{count} tasks answer on port {port}", PATIENCE)

    def check(self):
        self.start()
        for network in ("kept", "gone"):
            self.shoal("network", "create", "-d", "overlay", network)
        on_h2 = ("--constraint", "node.hostname==h2", "--stop-grace-period", "0s")
        self.who("web", "--network", "kept", "--replicas", "3", "-p", "8080:80", *on_h2)
        self.who("old", "--network", "gone", "-p", "8081:80", *on_h2)
        self.expect_tasks(8080, 3)
        self.expect_tasks(8081, 1)
        with self.subTest("a node learns what has changed while its daemon was stopped"):
            self.lab("stop", "h4")
            self.shoal("service", "rm", "old")
            self.shoal("service", "scale", "-d", "web=2")
            self.shoal("network", "create", "-d", "overlay", "new")
            self.who("new", "--network", "new", "-p", "8082:80", *on_h2)
            self.replace_daemon("h4", self.programs_of("h4"))
            self.setUp()
            self.expect_tasks(8080, 2)
            self.expect_tasks(8082, 1)
            self.assertNotIn("8081", self.lab.on("h4", "nft", "list", "ruleset").stdout)
        before = self.containers()
        with self.subTest("an election and a stall cost no task"):
            self.replace_daemon("h1", self.programs_of("h1"))
            wait_until(lambda: not self.shoal("node", "ls", check=False).stderr, "a leader")
            self.setUp()
            daemon = int(self.lab.env("h4")["PID"])
            os.kill(daemon, signal.SIGSTOP)
            time.sleep(STALL_SECONDS)
            os.kill(daemon, signal.SIGCONT)
            self.setUp()
            self.expect_tasks(8080, 2)
            self.assertEqual(self.containers(), before)
        with self.subTest("tasks without a network are updated"):
            self.shoal("service", "update", "--force", "--no-resolve-image", "--update-monitor",
                       "1s", "agent")
            self.assertEqual(self.running("agent"), list(self.hosts))
            self.assertNotEqual(self.containers()["h4"], before["h4"])


class OldLeader(Resuming):
    UPGRADED = "h4"

    def test_an_upgraded_worker(self):
        self.check()


class OldWorkers(Resuming):
    def test_an_upgraded_leader(self):
        self.check()


if __name__ == "__main__":
    main()
