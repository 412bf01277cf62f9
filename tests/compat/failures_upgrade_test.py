#!/usr/bin/env python3
"""Beside older nodes, each way to handle a partial failure either works or is off."""
import contextlib
import signal
import time

from releases import BIN, RELEASES
from lab import main, wait_until
from advice import warnings
from shop import WHO, ShopTest
from upgrade_test import ReleasedLab

SLEEPER = ("--network", "host", "--stop-grace-period", "0s", "--entrypoint", "sleep")
WORKERS = ("h2", "h3", "h4")
PATIENCE = 180  # seconds; a busy machine delays the verdict on a hang


class MixedCluster(ReleasedLab, ShopTest):
    """One node is upgraded. Each node runs a task of the global service `agent`."""
    RELEASE = RELEASES[2]
    UPGRADED = "h1"
    HOSTS = 4

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", *arguments, check=check)

    def start(self):
        self.shoal("update", "--dispatcher-heartbeat", "1s")
        self.service("agent", "--mode", "global", *SLEEPER, command=["1000"])
        self.replace_daemon(self.UPGRADED, BIN)
        wait_until(lambda: not self.shoal("node", "ls").stderr, "a quorum")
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

    @contextlib.contextmanager
    def hung_containerd(self):
        """All hosts share it, but only the upgraded one notices."""
        def warns():
            return "containerd-hung" in warnings(self.lab, self.UPGRADED)

        self.containerd.process.send_signal(signal.SIGSTOP)
        try:
            wait_until(warns, "the upgraded node warns", PATIENCE)
            yield
        finally:
            self.containerd.process.send_signal(signal.SIGCONT)
        wait_until(lambda: not warns(), "the warning clears")

    def check_hang(self, before):
        with self.hung_containerd():
            self.service("late", "-d", "--no-resolve-image", "--mode", "global", *SLEEPER,
                         command=["1000"])
        wait_until(lambda: self.running("late") == list(self.hosts), "the new tasks run", PATIENCE)
        after = self.containers()
        for host in self.hosts:
            self.assertLess(set(before[host]), set(after[host]))
        self.shoal("service", "update", "-d", "--constraint-add", "node.hostname==none", "late")
        wait_until(lambda: self.containers() == before, "only the earlier tasks run")


class OldLeader(MixedCluster):
    UPGRADED = "h4"

    def holder(self, address):
        holders = [host for host in self.hosts
                   if f" {address}/" in self.lab.on(host, "ip", "-o", "address").stdout]
        ask = ("curl", "-sS", "--fail", "--max-time", "2", f"http://{address}:8080/")
        return len(holders) == 1 and self.outside(*ask) and holders[0]

    def set_others(self, availability):
        for host in ("h1", "h2", "h3"):
            self.shoal("node", "update", "--availability", availability, host)

    def test_an_upgraded_worker_acts_alone(self):
        before = self.start()
        with self.subTest("a hang costs no task"):
            self.check_hang(before)
        with self.subTest("an old node takes a floating IP that the holder cannot serve"):
            address = self.client.removesuffix("250") + "245"
            self.set_others("pause")
            self.service("front", "-d", "--no-resolve-image", "--entrypoint", "sh", "-p", "8080:80",
                         "-l", f"shoal.floating={address}", command=["-c", WHO])
            wait_until(lambda: self.holder(address) == "h4", "h4 serves the address")
            self.set_others("active")
            self.lab.on("h4", "sysctl", "-w", "net.ipv4.conf.eth0.forwarding=0")
            wait_until(lambda: self.holder(address) not in (False, "h4"), "it moves", PATIENCE)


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
        with self.subTest("a hang costs no task"):
            self.check_hang(before)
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


class ManagerWithoutConditions(MixedCluster):
    RELEASE = RELEASES[3]
    MANAGERS = 2

    def test_a_node_stays_cut_off_through_the_last_upgrade(self) -> None:
        before = self.start()
        self.lab.on("h4", "nft", "table inet wall { chain output { type filter hook output "
                    "priority 0; tcp dport 2377 drop; }; }")
        wait_until(lambda: "it still gossips" in self.message("h4"), "h4 is cut off", PATIENCE)
        self.replace_daemon("h2", BIN)
        self.wait_for_new_version("h2")
        self.assertIn("h4", self.shoal("node", "ls").stderr)
        self.assertIn("it still gossips", self.message("h4"))
        self.lab.on("h4", "nft", "delete table inet wall")
        self.setUp()
        self.assertEqual(self.containers(), before)


if __name__ == "__main__":
    main()
