#!/usr/bin/env python3
"""`shoal deploy` on h1 takes over projects that have run on the real dockerd of h2."""
import json
import os
import re
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

import search_path  # noqa: F401
import dockerd
from containers import main
from lab import wait_until
from one_database import DEPLOY_SECONDS, IDLE, OneDatabaseTest, compose_labels, first_remedy
from records import replace_record

MOUNTS = {"/named": "data", "/anonymous": ""}
WRITE = "echo 1 >>/named/rows; echo 2 >>/anonymous/rows; chown 70 /named; chmod 700 /named"
READ = "cat /named/rows /anonymous/rows"
# It copies a part, and then hangs.
STUCK_CP = """#!/bin/sh
for target; do :; done
mkdir "$target"; echo part >"$target/rows"; echo $$ >{0}.new; mv {0}.new {0}; exec sleep 240
"""


@unittest.skipIf(dockerd.missing(), "dockerd is not installed")
class FromDocker(OneDatabaseTest):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.docker = dockerd.LabDockerd(cls.lab, "h2")
        cls.addClassCleanup(cls.docker.close)

    def run_on_docker(self, project, restart="unless-stopped"):
        self.docker("run", "-d", "--name", project, "--restart", restart, "--network", "none",
                    *compose_labels(project), "-v", f"{project}_data:/named", "-v", "/anonymous",
                    "box", *IDLE)
        self.docker("exec", project, "sh", "-c", WRITE)

    def volumes(self, project):
        return self.lab.shoal("h2", "volume", "ls", "-q", "-f", f"name={project}").stdout.split()

    def test_the_data_comes_along_and_dockers_copy_stays(self):
        self.run_on_docker("shop", "always")
        listing = first_remedy(self.deploy("shop", MOUNTS, code=2))
        self.docker("stop", *self.docker(*listing[1:], "-q").stdout.split())
        self.assertEqual(self.deploy("shop", MOUNTS, "--dry-run").count("from Docker on h2"), 2)
        self.assertEqual(self.volumes("shop"), [])
        self.assertIn("Docker's shop on h2 to `restart: unless", self.deploy("shop", MOUNTS))
        self.assertEqual(self.in_server("shop", f"{READ}; stat -c %u:%a /named; {WRITE}", "h2"),
                         ["1", "2", "70:700"])
        self.assertNotIn("Docker", self.deploy("shop", MOUNTS))
        self.docker.kill(signal.SIGTERM)
        self.docker.start()
        self.assertNotIn("shop", self.docker("ps").stdout)

        self.lab.shoal("h1", "service", "rm", "shop_db")
        wait_until(lambda: not self.servers("shop", "h2"), "the task has stopped")
        self.lab.shoal("h2", "system", "prune", "--volumes", "-f")
        self.assertNotIn("Docker", self.deploy("shop", MOUNTS))
        self.assertEqual(self.in_server("shop", READ, "h2"), ["1", "1", "2", "2"])
        self.docker("start", "shop")
        self.assertEqual(self.docker("exec", "shop", "sh", "-c", READ).stdout.split(), ["1", "2"])

    def test_an_interrupted_copy_is_not_used(self):
        self.run_on_docker("cut")
        self.docker("stop", "cut")
        stuck, pid = self.files / "stuck", self.files / "pid"
        stuck.write_text(STUCK_CP.format(pid))
        stuck.chmod(0o755)
        self.lab.on("h2", "mount", "--bind", stuck, shutil.which("cp"))
        with subprocess.Popen(self.deploy_command("cut", MOUNTS), env=self.lab.environment,
                              stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as command:
            try:
                wait_until(pid.exists, "the copy has begun", DEPLOY_SECONDS)
            finally:
                command.kill()
                self.lab.on("h2", "umount", "-l", shutil.which("cp"))
        copier = int(pid.read_text())
        with open(f"/proc/{copier}/stat") as status:
            step = int(status.read().split()[3])
        for process in (step, copier):
            os.kill(process, signal.SIGKILL)
        left, = self.volumes("cut")
        self.assertTrue(left.endswith(".incomplete-copy"), left)
        self.deploy("cut", MOUNTS)
        self.assertEqual(self.in_server("cut", READ, "h2"), ["1", "2"])
        self.assertNotIn(left, self.volumes("cut"))

    def test_an_outdated_copy_is_not_used(self):
        named = {"/named": "data"}
        self.run_on_docker("trial")
        self.docker("stop", "trial")
        self.deploy("trial", named)
        self.lab.shoal("h1", "service", "rm", "trial_db")
        self.docker("run", "--rm", "--network", "none", "--volumes-from", "trial", "box",
                    "sh", "-c", WRITE)
        wait_until(lambda: "trial_db" not in self.lab.shoal("h2", "ps", "-a").stdout,
                   "the task is gone")
        self.lab.on("h2", *first_remedy(self.deploy("trial", named, code=2)))
        self.deploy("trial", named)
        self.assertEqual(self.in_server("trial", "cat /named/rows", "h2"), ["1", "1"])

    def migration_step(self, name, volume):
        """Returns the step's error."""
        (self.files / "step").write_text(json.dumps({"Step": name, "Volumes": [volume]}))
        done = self.lab.shoal("h2", "migrate", "step", "/run/docker.sock", "/run/shoal/docker.sock",
                              self.files / "records", self.files / "step")
        return json.loads(done.stdout).get("Error", "")

    def test_a_volume_of_an_unreadable_container_is_not_copied_back(self):
        self.docker("volume", "create", "held")
        self.assertEqual(self.migration_step("take-volumes", "held"), "")
        self.lab.shoal("h2", "import", self.files / "box.tar", "held")
        server = self.lab.shoal("h2", "run", "-d", "-v", "held:/v", "held", *IDLE).stdout.strip()
        self.lab.shoal("h2", "exec", server, "sh", "-c", "echo 42 >/v/rows")
        self.lab("stop", "h2")
        replace_record(self.containerd.socket, server, b"\xff")
        self.lab("start", "h2")
        wait_until(lambda: "`shoal rm --force ID`" in self.migration_step("return-volumes", "held"),
                   "the step refuses")
        log = Path(self.lab.env("h2")["LOG"]).read_text()
        self.lab.shoal("h2", "rm", "--force", re.search(r"ignored a container id=(\w+)", log)[1])
        self.assertEqual(self.migration_step("return-volumes", "held"), "")
        self.assertEqual(self.docker("run", "--rm", "--network", "none", "-v", "held:/v", "box",
                                     "cat", "/v/rows").stdout, "42\n")


if __name__ == "__main__":
    main()
