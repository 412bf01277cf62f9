#!/usr/bin/env python3
"""After a node's removal all gossip keys are replaced, and the other nodes do not notice."""
import re
from pathlib import Path

import search_path  # noqa: F401
from demotion_test import leader_of
from lab import ClusterTest, main, wait_until
from workload import Workload

ROTATION_SECONDS = 90  # three rotations take 12 s, after a node that is off has been marked down
BLOCK_MANAGERS = "table inet cut { chain out { type filter hook output priority 0; " \
    "tcp dport 2377 drop; }; }"


class KeyRotationTest(ClusterTest):
    def keys(self, host):
        lines = self.lab.on(host, "shoal-state", "gossip-keys").stdout.splitlines()
        return {line.split()[1] for line in lines[1:]}

    def wait_for_new_keys(self, hosts, exposed):
        def replaced():
            rings = [self.keys(host) for host in hosts]
            return all(ring == rings[0] for ring in rings) and not rings[0] & exposed
        wait_until(replaced, f"{hosts} have only new keys", deadline=ROTATION_SECONDS)

    def assert_never_failed(self, host):
        node = self.lab.json(host, "status", "--json")["NodeID"]
        for other in self.hosts[:-1]:
            log = Path(self.lab.env(other)["LOG"]).read_text()
            # Until its session brings the new keys, a node that was off hears only removed nodes.
            log = re.sub(r"(?s)shoald stopping;.*?registered with the manager", "", log)
            self.assertIn("state=alive", log)
            self.assertNotRegex(log, f"gossip member changed node={node} .*state=failed")


class Removals(KeyRotationTest):
    HOSTS = 6
    MANAGERS = 3

    def test_with_a_second_removal_a_node_that_is_off_and_a_leader_change(self):
        self.network("shop")
        self.lab("stop", "h4")
        self.lab.shoal("h5", "leave")
        first = self.keys("h6")
        self.lab.shoal("h1", "node", "rm", "--force", "h5")
        wait_until(lambda: self.keys("h6") != first, "a rotation", deadline=ROTATION_SECONDS)
        self.lab.shoal("h1", "node", "rm", "--force", "h6")  # Its daemon keeps running.
        leader = leader_of(self.lab)
        self.lab("kill", leader)
        self.lab("start", leader)
        managers = ["h1", "h2", "h3"]
        self.wait_for_new_keys(managers, first | self.keys("h6"))
        self.lab("start", "h4")
        self.wait_for_new_keys([*managers, "h4"], first)
        here, there = (Workload(self, host, host).attach("shop") for host in ("h1", "h4"))
        here.wait_for_name("h4", [there.ip4()])
        there.wait_for_name("h1", [here.ip4()])
        self.assert_never_failed(next(host for host in managers if host != leader))


class CutOff(KeyRotationTest):
    HOSTS = 3

    def warned(self):
        return "gossip-key-rotation-delayed" in self.lab.shoal("h1", "status", "--json").stdout

    def test_the_rotation_waits_for_a_node_that_only_gossips(self):
        exposed = self.keys("h3")
        self.lab.on("h2", "nft", BLOCK_MANAGERS)
        self.lab.shoal("h1", "node", "rm", "--force", "h3")
        wait_until(self.warned, "the leader warns", deadline=ROTATION_SECONDS)
        self.lab.on("h2", "nft", "delete table inet cut")
        self.wait_for_new_keys(["h1", "h2"], exposed)
        self.assertFalse(self.warned())
        self.assert_never_failed("h2")
        self.assert_never_failed("h1")


if __name__ == "__main__":
    main()
