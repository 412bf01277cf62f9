#!/usr/bin/env python3
"""Types docs/guides/databases.md with real PostgreSQL: a dump is restored, and a database moves."""
import os
import re
import shlex
import unittest
from dataclasses import replace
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

    def move(self, before_cleaning=lambda: None):
        """Moves the database from h3 to h2, and then follows the first remedy for a drained h2."""
        move, clean = postgres.blocks_of_the_manual("Move a database to another node")
        self.follow(move)
        before_cleaning()
        self.follow(clean)
        self.assertNotRegex(self.shoal("status"), "slot-waiting|volume-left-behind")
        self.assertEqual(self.node(), "h2")
        remedy = self.drain("h2")[0]
        self.assertRegex(remedy, f"^service move {SERVICE} h[13]$")
        self.shoal(remedy)
        self.shoal("node activate h2")
        self.assertEqual((self.node(), self.rows()), (remedy[-2:], 1000))
        self.follow([replace(step, host="h2") for step in clean])

    def try_the_old_copy(self):
        """Starts from the copy on h3, and then returns to the newer one on h2."""
        self.sql("insert into receipts values (0)")
        use_copy, = postgres.blocks_of_the_manual("Start from another copy")
        self.follow(use_copy)
        self.assertEqual((self.node(), self.rows()), ("h3", 1000))
        self.shoal(f"service use-copy {SERVICE} h2")
        self.assertEqual((self.node(), self.rows()), ("h2", 1001))
        self.sql("delete from receipts where id::int = 0")

    def node(self):
        return self.shoal("service ps --filter desired-state=running --format {{.Node}} "
                          + SERVICE).strip()

    def start_on_h3(self):
        for node in ("h1", "h2"):
            self.shoal(f"node drain {node}")
        self.deploy()
        self.fill()
        for node in ("h1", "h2"):
            self.shoal(f"node activate {node}")


class DatabaseStack(DatabaseGuide):
    def deploy(self):
        self.shoal("stack deploy --resolve-image never -c shop.yml -c override.yml shop")

    def test_the_page(self):
        self.start_on_h3()
        (save, restore, count), = postgres.blocks_of_the_manual("Restore a dump")
        restore.command = re.sub(r"/srv/backups/\S+", "nightly.dump", restore.command)
        self.follow([save])
        (self.files / "before-restore.dump").rename(self.files / "nightly.dump")
        self.sql("delete from receipts where length(id) = 3")
        self.assertEqual(self.rows(), 100)
        self.follow([save, restore, count])

        self.move(self.try_the_old_copy)
        self.deploy()
        # The released slot then goes to h2.
        self.shoal("node drain " + ("h1" if self.node() == "h3" else "h3"))
        release, = (command for command in self.drain(self.node())[1:]
                    if "shoal.release" in command)
        self.shoal(release)
        self.assertEqual((self.rows(), self.node()), (0, "h2"))
        self.follow([save, restore, count])


@unittest.skipUnless(NEW_CLIENTS, "shoal deploy needs Compose 2 or later")
class DatabaseProject(DatabaseGuide):
    def deploy(self):
        self.shoal("deploy -p shop -f shop.yml -f override.yml")

    def test_a_deployment_leaves_the_moved_server_where_it_is(self):
        (self.files / "cli-plugins").mkdir()
        (self.files / "cli-plugins/docker-compose").symlink_to(Path(NEW_CLIENTS, "docker-compose"))
        self.start_on_h3()
        self.move()
        node = self.node()
        self.deploy()
        self.assertEqual((self.node(), self.rows()), (node, 1000))


if __name__ == "__main__":
    postgres.main()
