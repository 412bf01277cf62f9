#!/usr/bin/env python3
"""This build takes over a release's node behind NAT, and its migration in progress."""
import json
import shutil
import unittest

from releases import BIN, for_releases
from lab import main, wait_until
from part import ECHO_PORT, wait_for
from scenario import address
from side_fixtures import MigrationFixture, NatFixture
from workload import finish


class SideTest(unittest.TestCase):
    def load(self, kind):
        data = self.RELEASE.data / kind.FOLDER
        self.answers = json.loads((data / "answers.json").read_text())
        fixture = self.enterContext(kind())
        fixture.start(self.RELEASE.version)
        fixture.load(data)
        return fixture


@for_releases(since=(0, 3, 0))
class BehindNat(SideTest):
    def test_the_stored_node_keeps_its_virtual_address(self):
        fixture = self.load(NatFixture)
        for _ in range(2):
            # The manager is still down, so the worker has only its own files.
            for host in ("h2", "h1"):
                fixture.lab("start", host)
                (node,) = self.answers[f"h1 node inspect {host}"]
                wait_for(lambda: fixture.virtual_address(host), node["Addresses"]["Virtual"],
                         f"{host} has its virtual address")
            fixture.scenario.check_answers(self.answers)
            fixture.check_traffic()
            # Without its tables, the manager applies the release's commands again.
            fixture.lab("kill", "all")
            shutil.rmtree(fixture.root / "h1/state/manager/tables")

    def test_a_connection_through_the_router_survives_the_upgrade(self):
        programs = self.RELEASE.programs()
        fixture = self.enterContext(NatFixture())
        fixture.start(self.RELEASE.version, programs)
        fixture.create()
        stream = fixture.scenario.ends["h1"].stream(address("encrypted", "h2"), ECHO_PORT)
        self.assertEqual(stream.stdout.readline(), "ready\n")
        fixture.lab.environment["SHOAL_BIN_DIR"] = str(BIN)
        for host in fixture.hosts:
            fixture.lab("restart", host)
            fixture.check_traffic()
        stream.terminate()
        self.assertGreater(finish(stream)["lines"], 1)


@for_releases(since=(0, 3, 0))
class Migration(SideTest):
    def setUp(self):
        self.fixture = self.load(MigrationFixture)
        self.swarm = self.fixture.dockers["h1"]
        self.fixture.lab("start", "all")
        self.fixture.scenario.check_answers(self.answers)
        self.expect_starts(in_shoal=True, moved=3, halfway=0)
        self.expect_starts(in_shoal=False, moved=1, halfway=1)
        wait_for(lambda: self.swarm("node", "ls", "--format", "{{.Status}}").stdout.split(),
                 ["Ready"] * 2, "the Swarm is back")
        wait_until(lambda: "1/1" in self.fixture.scenario.shoal("h1", "service ls"), "moved runs")

    def expect_starts(self, in_shoal, **counts):
        for service, count in counts.items():
            wait_for(lambda: self.fixture.starts(service, in_shoal), ["sesame"] * count,
                     f"the volume of {service} has the data of {count} tasks")

    def test_a_rollback_returns_the_newest_data(self):
        self.fixture.migrate("rollback", *self.fixture.SERVICES)
        self.expect_starts(in_shoal=False, moved=4, halfway=2)
        self.assertEqual(self.fixture.scenario.shoal("h1", "service ls -q"), "")

    def test_the_move_continues_and_finishes(self):
        for verb in ("run", "finish"):
            self.fixture.migrate(verb, *self.fixture.SERVICES)
        self.expect_starts(in_shoal=True, moved=3, halfway=2)
        self.assertEqual(self.swarm("service", "ls", "-q").stdout, "")


if __name__ == "__main__":
    main()
