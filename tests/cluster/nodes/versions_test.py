#!/usr/bin/env python3
"""Nodes of this release and of the next one: one cluster, with one cluster version.

`shoald_next` is the product but for its version.cc files (tests/cluster/programs/next_version.cc).
"""
import os
from pathlib import Path

import search_path  # noqa: F401
from lab import ClusterTest, SOURCE, main, run, wait_until
from workload import Workload

MANAGERS = ("h1", "h2", "h3")
BIN = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin"))
ROTATE = ("join-token", "--rotate", "worker", "-q")


class Versions(ClusterTest):
    HOSTS = 5
    MANAGERS = 3

    def start(self, host, newer):
        """As the host's daemon of one version or the other, state kept."""
        self.lab("stop", host)
        bin_dir = BIN / "next" if newer else BIN
        run(SOURCE / "deploy/lab", "start", host, cwd=SOURCE,
            env={**self.lab.environment, "SHOAL_BIN_DIR": str(bin_dir)})

    def member(self, host, of):
        members = self.lab.json(host, "raft", "status", "--json")["Members"]
        return next(member for member in members if member["Hostname"] == of)

    def leader(self):
        name = self.lab.json("h1", "raft", "status", "--json")["Leader"]
        return name if name in MANAGERS else None

    def caught_up(self, host):
        wait_until(lambda: self.member(host, host)["AppliedIndex"] >=
                   self.member(self.leader(), self.leader())["CommitIndex"],
                   f"{host} has applied what there is")

    def lead(self, host):
        """Makes it the leader, by restarts of the others."""
        def leads():
            leader = self.leader()
            if leader and leader != host:
                self.lab("restart", leader)
            return leader == host
        wait_until(leads, f"{host} leads", deadline=90)

    def works(self, name):
        self.network(name, host="h3")
        ends = [Workload(self, host, f"{name}{host}").attach(name) for host in self.hosts[:4]]
        ends[0].wait_to_reach(ends[3].ip4())
        for host in MANAGERS:
            wait_until(lambda: self.lab.endpoint_names(host, name) == sorted(e.name for e in ends),
                       f"{host} knows the endpoints of {name}")
        self.doCleanups()

    def version_on(self, host):
        status = self.lab.json(host, "status", "--json")
        return status["ClusterVersion"], status["OutdatedNodes"]

    def warnings_on(self, host):
        return self.lab.json(host, "status", "--json")["Warnings"]

    def test_an_upgrade_one_by_one_and_a_step_back(self):
        this, outdated = self.version_on("h4")
        self.assertEqual(outdated, [])
        self.lab("kill", "h5")
        # The newer one leads, and proposes nothing that the others do not know.
        self.start("h2", True)
        self.works("mixed")
        self.lead("h2")
        self.works("led")
        self.assertEqual(self.version_on("h2"), (this, ["h1", "h3", "h4", "h5"]))
        # A worker holds the version back, even while it is down.
        self.start("h1", True)
        self.start("h3", True)
        self.start("h4", True)
        wait_until(lambda: self.version_on("h1") == (this, ["h5"]), "only h5 is outdated")
        self.assertRegex(self.lab.shoal("h1", "status").stdout,
                         rf"Cluster version: {this} \(\S+ waits for h5\)")
        wait_until(lambda: self.lab.shoal("h1", "node", "rm", "h5"), "h5 is removed", deadline=90)
        wait_until(lambda: self.version_on("h4")[0] != this, "the cluster version has risen")
        newer, outdated = self.version_on("h4")
        self.assertEqual(outdated, [])
        # A worker that is taken back gets no session, and both sides say what to install.
        self.start("h4", False)
        wait_until(lambda: any(f"install Shoal {newer} on that node" in warning
                               for warning in self.warnings_on("h4")), "h4 is refused")
        wait_until(lambda: any("h4 (version-mismatch)" in warning
                               for warning in self.warnings_on("h1")), "h1 names h4")
        self.start("h4", True)
        # A manager is taken back and meets a newer entry: it stops, and the others go on.
        self.lab("kill", "h3")
        self.lab.shoal("h1", *ROTATE)
        self.start("h3", False)
        error = wait_until(lambda: self.member("h3", "h3")["Error"], "h3 takes no part")
        self.assertIn("cannot be applied on this manager", error)
        self.assertIn("upgrade it", error)
        last = self.lab.shoal("h1", "join-token", "worker", "-q").stdout
        self.network("without", host="h2")
        # Upgraded again, it goes on where it stopped.
        self.start("h3", True)
        self.caught_up("h3")
        self.assertEqual(self.member("h3", "h3")["Error"], "")
        self.assertEqual(self.lab.shoal("h3", "join-token", "worker", "-q").stdout, last)
        self.works("again")


if __name__ == "__main__":
    main()
