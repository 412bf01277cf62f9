#!/usr/bin/env python3
"""Managers that were rolled back or make no progress are healed, or shown with a working remedy."""
import re
import time

import search_path  # noqa: F401
from lab import ClusterTest, main, wait_until
from rollbacks import copy_files, create_network, wait_until_level, warning_codes

SILENCE_WARNING_SECONDS = 60
TIMED_OUT = 10


class VoterTest(ClusterTest):
    def warning(self, host, code, **deadline):
        return wait_until(
            lambda: [warning for warning in self.lab.json(host, "status", "--json")["Health"]
                     if warning["Code"] == code], f"{host} warns {code}", **deadline)[0]

    def assert_not_ok(self, victim, leader, third):
        for host in (leader, third, victim):
            text = self.lab.shoal(host, "raft", "status").stdout
            self.assertNotRegex(text, rf"(?m)^{victim} .* ok\s*$")
        rows = self.lab.shoal(leader, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")
        self.assertIn(f"{victim} Unreachable", rows.stdout)
        self.assertIn("2 of 3 managers reachable",
                      self.lab.shoal(leader, "doctor", check=False).stdout)
        refused = self.lab.shoal(leader, "node", "demote", third, check=False)
        self.assertIn("would cause a loss of quorum", refused.stderr)


class TwoManagers(VoterTest):
    HOSTS = 2
    MANAGERS = 2

    def test_the_follower_recovers(self):
        leader = wait_until_level(self.lab, "h1", 2)
        victim = next(host for host in self.hosts if host != leader)
        roll_back = copy_files(self.lab, victim)
        create_network(self.lab, leader, "forgotten")
        wait_until_level(self.lab, leader, 2)
        roll_back()
        create_network(self.lab, victim, "later")
        wait_until_level(self.lab, leader, 2)
        self.lab.shoal(victim, "network", "inspect", "forgotten", "later")


class ThreeManagers(VoterTest):
    HOSTS = 3
    MANAGERS = 3

    def test_a_one_way_link_is_not_ok(self):
        leader = wait_until_level(self.lab, "h1", 3)
        victim, third = (host for host in self.hosts if host != leader)
        address = self.lab.env(leader)["ADDRESS"]
        self.lab.on(victim, "nft", "add table inet cut; add chain inet cut in "
                    "{ type filter hook input priority 0; }; "
                    f"add rule inet cut in ip saddr {address} tcp dport 2377 drop")
        warning = self.warning(leader, "manager-stalled", deadline=SILENCE_WARNING_SECONDS)
        self.assertIn("allow connections in both directions", warning["Remedy"])
        self.assert_not_ok(victim, leader, third)
        self.lab.on(victim, "nft", "delete table inet cut")
        wait_until_level(self.lab, leader, 3)
        self.assertNotIn("manager-stalled", warning_codes(self.lab, leader))


class CopyOfASoleManager(VoterTest):
    HOSTS = 3
    JOIN = False

    def test_it_diverges_and_the_remedy_replaces_its_state(self):
        address = self.lab.env("h1")["ADDRESS"]
        self.lab.shoal("h1", "init", "--advertise-addr", address)
        token = self.lab.shoal("h1", "join-token", "manager", "-q").stdout.strip()
        roll_back = copy_files(self.lab, "h1")
        create_network(self.lab, "h1", "forgotten")
        for host in ("h2", "h3"):
            self.lab.shoal(host, "join", "--token", token, f"{address}:2377")
        wait_until_level(self.lab, "h1", 3)
        roll_back()
        own = self.warning("h1", "manager-diverged")
        create_network(self.lab, "h2", "without")
        leader = self.lab.json("h2", "raft", "status", "--json")["Leader"]
        stalled = self.warning(leader, "manager-stalled")
        self.assert_not_ok("h1", leader, "h2" if leader == "h3" else "h3")

        steps = re.findall(r"`shoal ([^`]+)`", stalled["Remedy"])
        self.assertEqual(steps, re.findall(r"`shoal ([^`]+)`", own["Remedy"]))
        demote, status, promote, leave = map(str.split, steps)
        deadline = time.monotonic() + 30
        # The remedy provides for a node that stays a manager, and `demote` then times out.
        demoted = self.lab.shoal(leader, *demote, check=False)
        self.assertIn(demoted.returncode, (0, TIMED_OUT), demoted.stderr)

        def is_worker():
            return "(h1, worker)" in self.lab.shoal("h1", *status).stdout
        wait_until(lambda: is_worker() or time.monotonic() > deadline, "30 s have passed", 60)
        if is_worker():
            self.lab.shoal(leader, *promote)
        else:
            self.lab.shoal("h1", *leave)
            self.lab.shoal("h1", "join", "--token", token,
                           f"{self.lab.env(leader)['ADDRESS']}:2377")
        wait_until_level(self.lab, leader, 3)
        self.lab("stop", leader)
        create_network(self.lab, "h1", "later")
        self.lab.shoal("h1", "network", "inspect", "forgotten", "without")


if __name__ == "__main__":
    main()
