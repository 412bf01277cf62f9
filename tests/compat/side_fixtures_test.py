#!/usr/bin/env python3
"""This build takes over a release's node behind NAT, migration, hold, lock, recovery and ports."""
import json
import shutil
import time
import unittest

from releases import BIN, for_releases
from advice import remedy, warnings
from clocks import Clocks
from firewall_fixture import FirewallFixture
from lab import main, run, wait_until
from locked_fixture import LockedFixture
from outage_fixture import SLOTS, OutageFixture
from part import wait_for
from recovery_fixture import RecoveryFixture
from side_fixtures import MigrationFixture, NatFixture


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


@for_releases(since=(0, 4, 0))
class Outage(SideTest):
    def setUp(self):
        self.fixture = self.load(OutageFixture)
        self.lab, self.shoal = self.fixture.lab, self.fixture.shoal
        self.facts = json.loads((self.RELEASE.data / "outage/facts.json").read_text())
        # A hold ends at a time of the wall clock, so the daemons continue where the release ended.
        clocks = Clocks(self.lab, self.fixture.hosts)
        self.addCleanup(clocks.close)
        clocks.set(self.facts["time"] + 60 - time.time())

    def expect_ready(self, *hosts):
        wait_for(lambda: self.shoal("h1", "node inspect -f {{.Status.State}}", *hosts).split(),
                 ["ready"] * len(hosts), "the nodes are ready")

    def start_with_known_addresses(self, host, kind):
        """A line for an unknown node makes the daemon write back the lines that it has read."""
        file, unknown = self.fixture.root / host / "state/known-addresses", "a" * 25
        stored = file.read_text()
        file.write_text(f"{stored}{kind} {unknown} {self.fixture.first_address}:9\n")
        self.lab("start", host)
        wait_until(lambda: unknown not in file.read_text(), f"{host} rewrites the file")
        self.assertIn(stored, file.read_text())

    def test_the_hold_continues_until_it_is_ended(self):
        fixture = self.fixture
        for from_log in (False, True):
            if from_log:
                self.lab("kill", "h1")
                shutil.rmtree(fixture.root / "h1/state/manager/tables")
            self.lab("start", "h1")
            wait_until(lambda: "eviction-held" in warnings(self.lab, "h1"), "the leader holds")
            fixture.scenario.check_answers(self.answers)
            fixture.expect_agents(*fixture.hosts)
        self.shoal("h1", "update --eviction-hold 0s")
        fixture.expect_agents("h1")
        self.lab("start", *fixture.workers)
        fixture.expect_agents(*fixture.hosts)

    def test_the_workers_start_from_their_own_files(self):
        fixture = self.fixture
        for host, kind in (("h2", "manager"), ("h3", "peer")):
            with self.subTest("known-addresses", kind=kind):
                self.start_with_known_addresses(host, kind)
        self.lab("start", "h4")
        fixture.expect_path("h3", "h4")
        with self.subTest("cluster.changes"):
            fixture.scenario.ends["h2"].wait_for_name("tasks.web", [self.facts["backend"]])
        with self.subTest("named-by-service"):
            self.lab.shoal("h2", "volume", "prune", "--force", check=False)
            self.assertIn(self.facts["anonymous"], self.shoal("h2", "volume ls -q"))
        self.lab("start", "h1")
        self.expect_ready(*fixture.hosts)
        with self.subTest("removed-volumes"):
            fixture.service("slots", f"--constraint node.hostname==h1 {SLOTS}")

    def test_the_manager_and_its_workers_follow_the_name(self):
        self.lab.on("h1", "ip", "-4", "address", "flush", "dev", "eth0")
        moved = self.fixture.add_manager_address(252)
        self.fixture.publish(moved)
        # Without its cache, h3 has the name only from node.state.
        (self.fixture.root / "h3/state/cluster.cache").unlink()
        self.lab("start", "all")
        self.expect_ready(*self.fixture.hosts)
        wait_for(lambda: self.shoal("h1", "node inspect -f {{.ManagerStatus.Addr}} h1"),
                 f"{moved}:2377\n", "the manager advertises the name's new address")


@for_releases(since=(0, 5, 0))
class Autolock(SideTest):
    def test_the_stored_manager_opens_only_with_its_key(self):
        fixture = self.load(LockedFixture)
        lab, key = fixture.lab, self.RELEASE.data / "locked/unlock-key"
        run(BIN / "shoal-state", "check", "--unlock-key-file", key, fixture.root / "h1/state")
        for _ in range(2):
            lab("start", "all")
            wait_for(lambda: fixture.scenario.shoal("h1", "status --format {{.Membership}}"),
                     "locked\n", "the manager is locked")
            self.assertIn("shoal unlock", lab.shoal("h1", "secret", "ls", check=False).stderr)
            lab.on("h1", "sh", "-c", 'shoal unlock <"$0"', key)
            fixture.scenario.check_answers(self.answers)
            fixture.check_traffic()
            # Without its tables, the manager applies the release's commands again.
            lab("kill", "all")
            shutil.rmtree(fixture.root / "h1/state/manager/tables")

    def test_no_managers_key_stays_in_the_clear_after_the_first_unlock(self):
        fixture = self.load(LockedFixture)
        lab, state = fixture.lab, fixture.root / "h1/state"

        def role():
            subject = run("openssl", "x509", "-noout", "-subject", "-in", state / "node.crt").stdout
            return "manager" if "shoal-manager" in subject else "worker"
        key_line = (state / "node.key").read_bytes().splitlines()[2]
        in_the_clear = self.RELEASE.version < (0, 6, 0)
        self.assertEqual(role(), "manager" if in_the_clear else "worker")
        lab("start", "all")
        if in_the_clear:
            self.assertIn("shoal unlock", remedy(lab, "h1", "autolock-incomplete"))
        lab.on("h1", "sh", "-c", 'shoal unlock <"$0"', self.RELEASE.data / "locked/unlock-key")
        wait_until(lambda: "autolock-incomplete" not in warnings(lab, "h1"), "the warning ends")
        self.assertEqual(role(), "worker")
        wait_until(lambda: "replaced the data key" in lab.log("h1", lines=400), "the key is new")
        if in_the_clear:
            self.assertEqual([path for path in state.rglob("*")
                              if path.is_file() and key_line in path.read_bytes()], [])

    def test_the_backup_restores_only_with_the_key(self):
        data = self.RELEASE.data / LockedFixture.FOLDER
        fixture = self.enterContext(LockedFixture())
        fixture.start(self.RELEASE.version)
        restore = ("restore", "--advertise-addr", fixture.scenario.addresses["h1"],
                   data / "cluster.backup")
        refused = fixture.lab.shoal("h1", *restore, check=False)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("unlock key", refused.stderr)
        fixture.lab.shoal("h1", *restore, "--unlock-key-file", data / "unlock-key")
        fixture.scenario.check_answers(json.loads((data / "answers.json").read_text()))


@for_releases(since=(0, 6, 0))
class Recovery(SideTest):
    def test_the_stable_slot_waits_until_the_last_node_has_reported(self):
        fixture = self.load(RecoveryFixture)
        lab = fixture.lab
        for from_log in (False, True):
            if from_log:
                lab("kill", "h1")
                shutil.rmtree(fixture.root / "h1/state/manager/tables")
            lab("start", "h1", "h2")
            fixture.scenario.check_answers(self.answers)
            fixture.expect_wait_for_h3()
            wait_until(lambda: "may still run" in fixture.scenario.shoal(
                "h1", "service ps --no-trunc db"), "the next task waits")
            self.assertEqual(fixture.starts(), 1)
        lab("start", "h3")
        wait_for(fixture.starts, 2, "the next task runs with the slot's volume")
        self.assertEqual(lab.endpoint_names("h1", "plain"), ["end-h1", "end-h2"])


@for_releases(since=(0, 7, 0))
class Firewall(SideTest):
    def test_only_the_kept_port_stays_open(self):
        fixture = self.load(FirewallFixture)
        fixture.load_rules()
        fixture.lab("start", "all")
        fixture.expect_kept_port()
        fixture.publish(fixture.CLOSED_PORT)
        self.assertFalse(fixture.reaches("h1", fixture.CLOSED_PORT))


if __name__ == "__main__":
    main()
