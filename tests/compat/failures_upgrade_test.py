#!/usr/bin/env python3
"""Beside nodes of 0.3.0, each way to handle a partial failure either works or is off."""
import time

from releases import BIN, RELEASES
from lab import main, wait_until
from shop import ShopTest
from upgrade_test import ReleasedLab

SLEEPER = ("--network", "host", "--stop-grace-period", "0s", "--entrypoint", "sleep")
WORKERS = ("h2", "h3", "h4")


class MixedCluster(ReleasedLab, ShopTest):
    """Only h1 is upgraded. Each node runs a task of the global service `agent`."""
    RELEASE = RELEASES[2]
    HOSTS = 4

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", *arguments, check=check)

    def start(self):
        self.shoal("update", "--dispatcher-heartbeat", "1s")
        self.service("agent", "--mode", "global", *SLEEPER, command=["1000"])
        self.upgrade_manager("h1")
        self.addCleanup(self.lab, "heal")
        self.setUp()
        return self.containers()

    def containers(self):
        return {host: self.lab.shoal(host, "ps", "-q").stdout.split() for host in self.hosts}

    def message(self, host):
        return self.lab.json("h1", "node", "inspect", host)[0]["Status"].get("Message", "")

    def lose_and_regain(self, host):
        self.lab("cut", host)
        wait_until(lambda: host not in self.running("agent"), f"the task on {host} is evicted")
        self.lab("heal")
        wait_until(lambda: self.running("agent") == list(self.hosts), f"{host} has a task again")


class OldWorkers(MixedCluster):
    def test_the_leader_keeps_their_tasks(self):
        before = self.start()
        with self.subTest("an old node is a witness"):
            self.lab.on("h1", "nft", "table inet wall { chain input { type filter hook input "
                        f"priority 0; ip saddr {self.addresses['h4']} drop; }}; }}")
            wait_until(lambda: self.message("h4"), "h4 is down")
            time.sleep(5)
            self.assertIn("it still gossips", self.message("h4"))
            self.lab.on("h1", "nft", "delete table inet wall")
            self.setUp()
        with self.subTest("old nodes are held"):
            self.lab("cut", "h1")
            wait_until(lambda: all("held" in self.message(host) for host in WORKERS), "the hold")
            self.lab("heal")
            self.setUp()
        with self.subTest("an old node keeps a task that was not replaced"):
            self.lose_and_regain("h4")
        with self.subTest("an old node's task waits for the image"):
            self.shoal("service", "update", "-d", "--no-resolve-image", "--image",
                       "127.0.0.1:1/typo:2", "--update-parallelism", "0", "agent")
            wait_until(lambda: self.lab.json("h1", "service", "inspect", "agent")[0]
                       ["UpdateStatus"]["State"] == "paused", "the update pauses")
        self.assertEqual(self.containers(), before)


class OldManager(MixedCluster):
    MANAGERS = 2

    def test_an_eviction_is_final_and_the_hold_has_no_setting(self):
        before = self.start()
        refused = self.lab.on("h1", BIN / "shoal", "update", "--eviction-hold", "1m", check=False)
        self.assertRegex(refused.stderr, "[Uu]pgrade|unknown cluster setting")
        self.lose_and_regain("h4")
        after = self.containers()
        self.assertEqual([host for host in self.hosts if after[host] != before[host]], ["h4"])


if __name__ == "__main__":
    main()
