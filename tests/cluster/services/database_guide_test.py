#!/usr/bin/env python3
"""Types docs/guides/databases.md with real PostgreSQL: a dump is restored, and a database moves."""
import os
import re
import shlex
import unittest
from pathlib import Path

import search_path  # noqa: F401
import postgres
from containers import ContainerdTest
from docker_api import DOCKER, NEW_CLIENTS
from lab import wait_until
from postgres_cluster import RECOVERY_SECONDS, SERVICE
from transcripts import TranscriptTest

# The image's entrypoint writes to /witness. A bind there would tie a project to one node.
OVERRIDE = """\
version: "3.8"
services:
  db:
    environment: {STOP_SECONDS: "0"}
    volumes: [{type: tmpfs, target: /witness}]
"""


class DatabaseGuide(ContainerdTest, TranscriptTest):
    HOSTS = 3
    JOIN = True

    def setUp(self):
        super().setUp()
        self.lab.environment.update(PATH=f"{DOCKER.parent}:{os.environ['PATH']}",
                                    DOCKER_CONFIG=str(self.files))
        self.exports = dict.fromkeys(self.hosts, f"cd {self.files}\n")
        archive = postgres.save_image(self.files)
        for host in self.hosts:
            self.lab.shoal(host, "load", "-i", archive)
        (self.files / "password").write_text(postgres.PASSWORD)
        (self.files / "shop.yml").write_text(postgres.stack_of_the_manual())
        (self.files / "override.yml").write_text(OVERRIDE)
        self.shoal("secret create db-password password")

    def shoal(self, command, check=True):
        return self.lab.on("h1", "env", "-C", self.files, "shoal", *shlex.split(command),
                           check=check, timeout=RECOVERY_SECONDS).stdout

    def sql(self, statement):
        return self.shoal(f"service exec {SERVICE} psql -h localhost -Atc '{statement}'")

    def rows(self):
        return int(wait_until(lambda: self.sql("select count(*) from receipts"),
                              "the server answers", RECOVERY_SECONDS))

    def fill(self):
        self.assertEqual(self.rows(), 0)
        self.sql("insert into receipts select generate_series(1, 1000)")

    def drain(self, node):
        """Returns the commands in the remedy that doctor has for the database of a drained node."""
        self.shoal(f"node drain {node}")
        pattern = re.compile(r"\[task-unschedulable].*?Remedy:([^\n]*)", re.DOTALL)
        remedy = wait_until(lambda: pattern.search(self.shoal("doctor", check=False)),
                            "doctor reports the waiting task", RECOVERY_SECONDS)[1]
        self.assertNotIn("Add a node", remedy)
        return re.findall("`shoal (.*?)`", remedy)

    def move(self, start):
        """Moves the database from h3 to h2. `start` gets the steps that start a stack's server."""
        stop, back_up, *_ = postgres.blocks_of_the_manual("Back up and restore a volume")
        unpack, declare, check, clean = postgres.blocks_of_the_manual(
            "Move a database to another node")
        self.follow(stop + back_up + unpack)
        start(declare)
        self.follow(check + clean)
        self.assertNotRegex(self.shoal("status"), "slot-waiting|volume-left-behind")
        self.shoal(self.drain("h2")[0])
        self.assertEqual(self.rows(), 1000)
        self.follow(check)


class DatabaseStack(DatabaseGuide):
    def deploy(self):
        self.shoal("stack deploy --resolve-image never -c shop.yml -c override.yml shop")

    def test_the_page(self):
        for node in ("h1", "h2"):
            self.shoal(f"node drain {node}")
        self.deploy()
        self.fill()
        for node in ("h1", "h2"):
            self.shoal(f"node activate {node}")

        (save, restore, count), = postgres.blocks_of_the_manual("Restore a dump")
        restore.command = re.sub(r"/srv/backups/\S+", "nightly.dump", restore.command)
        self.follow([save])
        (self.files / "before-restore.dump").rename(self.files / "nightly.dump")
        self.sql("delete from receipts where length(id) = 3")
        self.assertEqual(self.rows(), 100)
        self.follow([save, restore, count])

        self.move(self.follow)
        self.deploy()
        release, = (command for command in self.drain("h2")[1:] if "shoal.release" in command)
        self.shoal(release)
        self.assertEqual(self.rows(), 0)
        self.follow([save, restore, count])


@unittest.skipUnless(NEW_CLIENTS, "shoal deploy needs Compose 2 or later")
class DatabaseProject(DatabaseGuide):
    def deploy(self, node):
        (self.files / "override.yml").write_text(
            OVERRIDE + f"    deploy: {{placement: {{constraints: [node.hostname=={node}]}}}}\n")
        self.shoal("deploy -p shop -f shop.yml -f override.yml")

    def test_a_constraint_sends_the_server_to_the_copy(self):
        (self.files / "cli-plugins").mkdir()
        (self.files / "cli-plugins/docker-compose").symlink_to(Path(NEW_CLIENTS, "docker-compose"))
        self.deploy("h3")
        self.fill()
        self.move(lambda _: self.deploy("h2"))


if __name__ == "__main__":
    postgres.main()
