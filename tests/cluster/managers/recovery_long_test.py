#!/usr/bin/env python3
"""Former managers meet a cluster that was forced or restored without them, and damaged managers
come back."""
import os
import re
import shutil
import time
from pathlib import Path

import search_path  # noqa: F401
from advice import follow, remedy, warnings
from lab import ClusterTest, main, wait_until

FORMER = ("h2", "h3")
YIELD_SECONDS = 60    # a manager's longest patience, and its demotion
WORKER_PATIENCE = 6   # seconds until a worker may move to a newer cluster


class SplitTest(ClusterTest):
    """h1 is cut off and becomes the new cluster. h4 is a worker, and h5 is a spare host."""
    HOSTS = 5
    JOIN = False

    def setUp(self):
        address = self.lab.env("h1")["ADDRESS"]
        self.lab.shoal("h1", "init", "--advertise-addr", address)
        for host, role in (("h2", "manager"), ("h3", "manager"), ("h4", "worker")):
            token = self.lab.shoal("h1", "join-token", role, "-q").stdout.strip()
            self.lab.shoal(host, "join", "--token", token, address)
        self.create("h1", "common")

    def try_create(self, host, name):
        return self.lab.on(host, "sh", "-c", f"echo value | shoal secret create {name} -",
                           check=False)

    def create(self, host, name):
        wait_until(lambda: self.try_create(host, name).returncode in (0, 4), f"{name} is stored")

    def secrets(self, host):
        return set(self.lab.shoal(host, "secret", "ls", "--format", "{{.Name}}").stdout.split())

    def leader_of(self, host):
        managers = self.lab.json(host, "status", "--json")["Managers"]
        addresses = {each["Address"].split(":")[0] for each in managers if each["Connected"]}
        return next((name for name in self.hosts if self.lab.env(name)["ADDRESS"] in addresses),
                    None)

    def split(self, change=True):
        self.lab("cut", "h1")
        wait_until(lambda: self.leader_of("h4") in FORMER, "h4 follows the majority")
        if change:
            self.create("h2", "former")
        self.lab.shoal("h1", "init", "--force-new-cluster")
        self.create("h1", "new")

    def assert_held(self):
        for host in FORMER:
            remedy(self.lab, host, "cluster-split")
            self.assertIn('secret "former"', warnings(self.lab, host)["cluster-split"]["Cause"])
            wait_until(lambda: "cluster is split" in self.try_create(host, "refused").stderr,
                       f"{host} refuses changes")
            self.assertEqual(self.secrets(host), {"common", "former"})

    def choose(self, side):
        """Follows the sentence about `side` on the host that the new cluster's warning names."""
        advice = remedy(self.lab, "h1", "cluster-split")
        host = re.search(r"choose a side on (\w+)", advice).group(1)
        follow(self.lab, host, next(part for part in advice.split(". ") if side in part))
        return host

    def assert_one_cluster(self, manager, secrets):
        def united():
            rows = self.lab.shoal(manager, "node", "ls", "--format", "{{.Status}} {{.Role}}").stdout
            return (sorted(rows.splitlines()) == ["Ready manager"] + ["Ready worker"] * 3
                    and all(self.leader_of(host) == manager for host in self.hosts[:4]))
        wait_until(united, f"all follow {manager}", deadline=YIELD_SECONDS)
        self.assertEqual(self.secrets(manager), secrets)
        self.create(manager, "afterwards")
        for host in self.hosts[:4]:
            wait_until(lambda: "cluster-split" not in warnings(self.lab, host), "the warning ends")

    def assert_kept(self, host, reason, secrets):
        state = Path(self.lab.env(host)["STATE_DIR"])
        (copy,) = wait_until(lambda: list(state.glob(f"superseded/*-{reason}")), "a copy is kept")
        backup = state.parent / "old.bak"
        self.lab.on(host, "shoal-state", "backup", copy, backup)
        self.lab("cut", "h5")
        self.lab.shoal("h5", "restore", backup, "--advertise-addr", self.lab.env("h5")["ADDRESS"])
        self.assertEqual(self.secrets("h5"), secrets)


class KeepTheNewCluster(SplitTest):
    def test_the_split_outlasts_restarts_until_the_former_managers_yield(self):
        self.split()
        self.lab("heal")
        self.assert_held()
        for host in (*FORMER, "h4"):
            self.lab("restart", host)
            self.assert_held()
            self.assertIn(wait_until(lambda: self.leader_of("h4"), "h4 has a session"), FORMER)

        # Without a quorum, the other still holds. The worker moves once, and does not come back.
        self.lab("stop", "h3")
        wait_until(lambda: self.leader_of("h4") == "h1", "h4 has moved", deadline=YIELD_SECONDS)
        self.lab("start", "h3")
        self.assert_held()
        self.lab("stop", "h1")
        self.lab("restart", "h4")
        until = time.monotonic() + 2 * WORKER_PATIENCE
        while time.monotonic() < until:
            self.assertIsNone(self.leader_of("h4"))
        self.lab("cut", "h1")
        self.lab("start", "h1")
        remedy(self.lab, "h1", "cluster-split")  # It has heard nothing since its start.
        self.lab("heal")

        self.choose("the new cluster's state")
        self.assert_one_cluster("h1", {"common", "new"})
        self.assert_kept("h2", "yielded", {"common", "former"})


class KeepTheFormerManagers(SplitTest):
    def test_the_new_cluster_and_its_worker_follow_the_choice(self):
        self.split()
        self.lab("kill", *FORMER)
        self.lab("heal")
        wait_until(lambda: self.leader_of("h4") == "h1", "h4 has moved", deadline=YIELD_SECONDS)

        # h2 meets the new cluster well before it hears from h3.
        self.lab("start", "h2")
        remedy(self.lab, "h2", "quorum-lost")
        self.assertIn("forced or restored without", self.lab.log("h2", lines=100))
        self.lab("start", "h3")
        self.assert_held()

        chosen = self.choose("the former managers' state")
        self.assert_one_cluster(chosen, {"common", "former"})
        self.assert_kept("h1", "yielded", {"common", "new"})


class NothingNew(SplitTest):
    def test_a_quorum_that_only_marked_a_node_down_yields(self):
        self.split(change=False)
        wait_until(lambda: "Down" in self.lab.shoal("h2", "node", "ls").stdout, "h1 is down")
        self.lab("heal")
        self.assert_one_cluster("h1", {"common", "new"})
        self.assert_kept("h1", "forced", {"common"})

        # A copy expires by the time in its name, and the operator may delete one earlier.
        (copy,) = Path(self.lab.env("h1")["STATE_DIR"]).glob("superseded/*")
        old = copy.with_name("20200101T000000Z-forced")
        shutil.copytree(copy, old)
        shutil.rmtree(copy)
        self.lab("restart", "h1")
        wait_until(lambda: not old.exists(), "the old copy is removed")
        self.assertIn("common", self.secrets("h1"))


class Restored(SplitTest):
    def test_a_quorum_with_a_worker_goes_on_until_it_yields(self):
        backup = Path(self.lab.env("h1")["STATE_DIR"]).parent / "cluster.bak"
        self.lab.shoal("h1", "backup", backup)
        self.create("h1", "former")
        self.lab("cut", "h1")
        self.lab.shoal("h1", "leave", "--force")
        self.lab.shoal("h1", "restore", backup, "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        self.lab("heal")
        remedy(self.lab, "h1", "cluster-split")
        self.assertIn("cluster is split", self.try_create("h1", "refused").stderr)
        self.create("h2", "later")
        self.assertIn(self.leader_of("h4"), FORMER)
        self.choose("the new cluster's state")
        wait_until(lambda: all(self.leader_of(host) == "h1" for host in self.hosts[:4]),
                   "all follow h1", deadline=YIELD_SECONDS)
        self.create("h1", "afterwards")
        self.assertEqual(self.secrets("h1"), {"common", "afterwards"})
        self.assert_kept("h1", "left", {"common", "former"})


class PromotedAfterTheBackup(SplitTest):
    def setUp(self):
        self.address = self.lab.env("h1")["ADDRESS"]
        self.lab.shoal("h1", "init", "--advertise-addr", self.address)
        token = self.lab.shoal("h1", "join-token", "worker", "-q").stdout.strip()
        for host in ("h2", "h3", "h4"):
            self.lab.shoal(host, "join", "--token", token, self.address)

    def test_the_restored_cluster_cannot_be_told_to_yield(self):
        backup = Path(self.lab.env("h1")["STATE_DIR"]).parent / "cluster.bak"
        self.lab.shoal("h1", "backup", backup)
        self.lab.shoal("h1", "node", "promote", "h2")
        wait_until(lambda: self.lab.json("h1", "raft", "status", "--json")["Voters"] == 2,
                   "h2 votes")
        self.lab.shoal("h1", "node", "demote", "h1")
        self.create("h2", "former")
        wait_until(lambda: self.lab.shoal("h1", "leave", check=False).returncode == 0, "h1 leaves")
        self.lab.shoal("h2", "node", "rm", "--force", "h1")
        self.lab("kill", "h2")
        self.lab.shoal("h1", "restore", backup, "--advertise-addr", self.address)
        wait_until(lambda: self.leader_of("h3") == self.leader_of("h4") == "h1",
                   "the workers have moved", deadline=YIELD_SECONDS)
        self.lab("start", "h2")
        advice = remedy(self.lab, "h2", "cluster-split")
        follow(self.lab, "h2", next(part for part in advice.split(". ") if "former" in part))

        follow(self.lab, "h1", remedy(self.lab, "h2", "cluster-split"))
        token = self.lab.shoal("h2", "join-token", "worker", "-q").stdout.strip()
        self.lab.shoal("h1", "join", "--token", token, self.lab.env("h2")["ADDRESS"])
        self.assert_one_cluster("h2", {"former"})


class Damaged(ClusterTest):
    HOSTS = 2
    JOIN = False

    def setUp(self):
        self.address = self.lab.env("h1")["ADDRESS"]
        self.lab.shoal("h1", "init", "--advertise-addr", self.address)
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "kept")
        self.addCleanup(self.lab.shoal, "h1", "leave", "--force")

    def join(self):
        token = self.lab.shoal("h1", "join-token", "manager", "-q").stdout.strip()
        return "shoal", "join", "--token", token, self.address

    def damage(self, host):
        self.lab("stop", host)
        os.truncate(Path(self.lab.env(host)["STATE_DIR"], "manager/raft/CURRENT"), 4)
        return self.lab("start", host, check=False)

    def test_one_of_two_managers(self):
        self.lab.on("h2", *self.join())
        self.addCleanup(self.lab.shoal, "h2", "leave", "--force")
        self.damage("h2")
        follow(self.lab, "h2", self.lab.log("h2", lines=1))
        self.lab("start", "h2")
        wait_until(lambda: "answered but cannot vote" in self.lab.shoal("h1", "status").stdout,
                   "h1 has asked h2")
        refused = self.lab.shoal("h2", "init", "--force-new-cluster", check=False)
        self.assertIn("run this command on one of them", refused.stderr)
        self.lab.shoal("h1", "init", "--force-new-cluster")
        self.lab.shoal("h1", "node", "promote", "h2")
        wait_until(lambda: self.lab.json("h2", "raft", "status", "--json")["Voters"] == 2,
                   "h2 votes again", deadline=YIELD_SECONDS)
        self.lab.shoal("h2", "network", "inspect", "kept")

    def test_the_only_manager_with_autolock(self):
        self.lab.shoal("h1", "update", "--autolock=true")
        key = self.lab.shoal("h1", "unlock-key", "-q").stdout.strip()
        self.damage("h1")
        refused = self.lab.on("h1", "sh", "-c", f"echo {key} | shoal unlock", check=False)
        self.assertIn("stop shoald first",
                      follow(self.lab, "h1", refused.stderr, check=False).stderr)
        self.lab("stop", "h1")
        follow(self.lab, "h1", refused.stderr)
        self.lab("start", "h1")
        unlock = re.search(r"`([^`]+)`", remedy(self.lab, "h1", "manager-locked")).group(1)
        self.lab.on("h1", "sh", "-c", f"echo {key} | {unlock}")
        follow(self.lab, "h1", remedy(self.lab, "h1", "manager-state-lost"))
        self.lab.shoal("h1", "network", "inspect", "kept")

    def test_leaving_cancels_a_join_that_cannot_succeed(self):
        join = self.join()
        self.addCleanup(self.lab, "heal")
        self.lab("cut", "h1")
        with self.lab.start("h2", *join) as joining:
            wait_until(lambda: self.lab.shoal("h2", "leave", "--force"), "h2 leaves", deadline=5)
            self.assertIn("the join was canceled", joining.communicate()[1])

    def test_a_backup_of_another_cluster_needs_a_leave(self):
        backup = Path(self.lab.env("h1")["STATE_DIR"]).parent / "other.bak"
        self.lab.shoal("h1", "backup", backup)
        self.lab.shoal("h1", "leave", "--force")
        self.lab.shoal("h1", "init", "--advertise-addr", self.address)
        self.damage("h1")
        follow(self.lab, "h1", self.lab.log("h1", lines=1))
        self.lab("start", "h1")
        follow(self.lab, "h1", self.lab.shoal("h1", "restore", backup, check=False).stderr)
        self.lab.shoal("h1", "restore", backup, "--advertise-addr", self.address)
        self.lab.shoal("h1", "network", "inspect", "kept")


if __name__ == "__main__":
    main()
