#!/usr/bin/env python3
"""The decisions of deploy/cluster, with real daemons but mocks of ssh, apt and dpkg-query.

tests/package/ssh_test.py runs it with the real programs.
"""
import os
import shutil
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main
from lab import SOURCE, run

MOCKS = {
    "ssh": """
echo "$*" >>"$MOCKS/commands"
while [ "$1" != -- ]; do shift; done
[ "$2" != nobody ] || { echo 'No route to host' >&2; exit 255; }
exec "$LAB" exec "${2#*@}" -- sh -c "mkdir -p /run/systemd/system; PATH=$MOCKS:\\$PATH; $3"
""",
    "dpkg-query": 'echo "installed $(cat /run/version || echo 1)"',
    "apt-get": """
case $* in *shoal.deb*) ;; *) exit 100 ;; esac
hostname >>"$MOCKS/installed"
echo 2 >/run/version
[ ! -e /run/breaks ] || kill "$(cat /run/breaks)"
""",
    "docker": "exit 1",
    "package": """
mkdir -p "$MOCKS/../build/package"
printf '!<arch>\\ndebian-binary' >"$MOCKS/../build/package/shoal_2_$2.deb"
""",
}


class ClusterScript(ContainerdTest):
    HOSTS = 5
    JOIN = False

    def setUp(self):
        self.mocks = Path(self.enterContext(tempfile.TemporaryDirectory())) / "deploy"
        self.mocks.mkdir()
        shutil.copy(SOURCE / "deploy/cluster", self.mocks)
        for name, text in MOCKS.items():
            (self.mocks / name).write_text(f"#!/bin/sh\nMOCKS={self.mocks}\n{text}")
            (self.mocks / name).chmod(0o755)

    def cluster(self, arguments, fails=False):
        done = run(self.mocks / "cluster", *arguments.split(), check=False, timeout=300, env={
            **self.lab.environment, "LAB": self.lab.PROGRAM,
            "PATH": f"{self.mocks}:{os.environ['PATH']}"})
        self.assertEqual(done.returncode, int(fails), done.stdout + done.stderr)
        return done.stderr if fails else done.stdout

    def nodes(self, field):
        return {node["Hostname"]: node[field]
                for node in self.lab.json("h1", "node", "ls", "--json")}

    def test_1_no_host_changes_unless_all_are_fit(self):
        self.lab.shoal("h5", "init")
        for hosts, message in (("h1 nobody", "cannot reach nobody over SSH: No route to host"),
                               ("h1 h2 root@h2", "root@h2 is named twice"),
                               ("h1 h5", "h5 belongs to another cluster"),
                               (f"h1 --package {SOURCE}/README.md", "is not a package")):
            self.assertIn(message, self.cluster(f"up {hosts}", fails=True))
        self.assertEqual(self.lab.json("h1", "status", "--json")["Membership"], "inactive")

    def test_2_a_second_run_adds_only_the_new_hosts(self):
        self.assertIn("needs Compose 2", self.cluster("up h1 h2 --managers 3"))
        before = self.nodes("ID")
        self.assertIn("h2: already a manager", self.cluster("up h1 h2 h3 h4 --managers 3"))
        self.assertLess(before.items(), self.nodes("ID").items())
        self.assertEqual(self.nodes("Role"),
                         {"h1": "manager", "h2": "manager", "h3": "manager", "h4": "worker"})
        self.assertNotRegex((self.mocks / "commands").read_text(), "SWMTKN|HostKeyChecking")
        self.assertIn("name a manager first", self.cluster("up h4 h1", fails=True))
        self.assertIn("another cluster", self.cluster("upgrade h1 h5", fails=True))

    def test_3_an_upgrade_stops_at_a_broken_node_and_resumes(self):
        states = self.nodes("ManagerStatus")
        order = sorted(self.hosts[:3], key=lambda host: states[host] == "Leader")
        broken, installed = order[1], self.mocks / "installed"
        self.lab.on(broken, "sh", "-c", f"echo {self.lab.env(broken)['PID']} >/run/breaks")
        self.assertIn("The upgrade has stopped at this node",
                      self.cluster("upgrade h1 h4 h2 h3 --timeout 5", fails=True))
        self.assertIn(f"shoald does not answer on {broken}",
                      self.cluster("upgrade h1 h4 h2 h3", fails=True))
        self.assertEqual(installed.read_text().split(), order[:2])
        self.lab("start", broken)
        self.cluster("upgrade h1 h4 h2 h3")
        self.assertEqual(installed.read_text().split(), [*order, "h4"])


if __name__ == "__main__":
    main()
