#!/usr/bin/env python3
"""This build opens the state, backup, containers, volumes and logs that every release wrote."""
import json
import shutil
import sys
import unittest

from releases import BIN, for_releases
from cluster_version import expect_cluster_version
from fixture import FixtureLab
from lab import SETTLE_SECONDS, main, run, slow
from part import wait_for
from scenario import SECRET, SERVICE_PORT, address


def answers_of(host, answers):
    return {query: answer for query, answer in answers.items() if query.startswith(host)}


class FixtureChecks:
    START_DELAY = 0  # The seconds for which a restored manager holds back new tasks.

    def in_a_new_lab(self, check):
        data = self.RELEASE.data
        with FixtureLab() as fixture:
            fixture.start(self.RELEASE.version)
            try:
                check(fixture, data, json.loads((data / "answers.json").read_text()))
            except AssertionError:
                for host in fixture.hosts:
                    print(f"--- {host}\n{fixture.lab.log(host)}", file=sys.stderr)
                raise

    def start_worker_first(self, fixture, answers):
        lab, scenario = fixture.lab, fixture.scenario
        # The manager is still down, so the worker can only answer from its own files.
        lab("start", "h2")
        scenario.check_answers(answers_of("h2", answers))
        for part in scenario.parts:
            part.check_without_manager()
        lab("start", "h1")

    def start_manager_first(self, fixture, answers):
        """This is the documented way to upgrade a stopped cluster of any release."""
        fixture.lab("start", "h1")
        expect_cluster_version(fixture.lab, "h1", waits_for=["h2"])
        for part in fixture.scenario.parts:
            part.check_without_worker()
        fixture.lab("start", "h2")

    def check_first_start(self, fixture, release, answers, start):
        lab, scenario = fixture.lab, fixture.scenario
        fixture.load(release)
        run(BIN / "shoal-state", "check", fixture.root / "h1/state")
        start(fixture, answers)
        expect_cluster_version(lab, "h1")
        if self.RELEASE.version <= (0, 6, 0):  # These releases stored no choice.
            wait_for(lambda: lab.json("h1", "status", "--json")["EncryptByDefault"], True,
                     "the upgraded cluster encrypts new overlays")
        scenario.check_answers(answers)
        scenario.check_endpoint_options()
        scenario.check_traffic()
        wait_for(lambda: "local" in lab.endpoint_names("h1", "dual"), False,
                 "the worker releases the lease that was pending")

    def check_replay(self, fixture, answers):
        """Without its tables and without a snapshot, the manager applies every command again."""
        state = fixture.root / "h1/state"
        fixture.lab("kill", "h1")
        report = run(BIN / "shoal-state", "check", state).stdout
        self.assertIn("raft snapshot: none", report)
        self.assertRegex(report, r"raft log: \d+ entries after 0 to")
        shutil.rmtree(state / "manager/tables")
        fixture.lab("start", "h1")
        fixture.scenario.check_answers(answers_of("h1", answers))
        expect_cluster_version(fixture.lab, "h1")

    def check_stopped_upgrade(self, fixture, release, answers):
        self.check_first_start(fixture, release, answers, self.start_manager_first)
        self.check_replay(fixture, answers)

    def check_state(self, fixture, release, answers):
        lab, scenario = fixture.lab, fixture.scenario
        self.check_first_start(fixture, release, answers, self.start_worker_first)
        # The second start reads whatever the first start migrated.
        lab("kill", "all")
        lab("start", "all")
        scenario.check_answers(answers)
        scenario.check_endpoint_options()
        scenario.check_traffic()
        self.check_replay(fixture, answers)
        # Endpoints that are detached now must not come back from a file in the old format.
        scenario.check_changes()
        lab("kill", "all")
        lab("start", "h2")
        for network, attached in (("uplink", True), ("near", False), ("plain", False)):
            self.assertEqual("local" in lab.endpoint_names("h2", network), attached, network)
        self.assertIn("end-h2", lab.endpoint_names("h2", "plain"))

    def check_backup(self, fixture, release, answers):
        scenario = fixture.scenario
        scenario.import_image(["h1"])
        for part in scenario.parts:
            part.prepare_hosts()
        scenario.shoal("h1", f"restore --advertise-addr {scenario.addresses['h1']}",
                       release / "cluster.backup")
        answers = dict(answers)
        token = "h1 join-token worker -q"
        self.assertNotEqual(scenario.ask(token), answers.pop(token))
        if swarm := answers.get("h1 GET /swarm"):
            tokens = scenario.ask("h1 GET /swarm")["JoinTokens"]
            answers["h1 GET /swarm"] = swarm | {"JoinTokens": tokens}
        # The restoring host is a new node, so the nodes and its own endpoints and volumes differ.
        scenario.check_answers({q: answer for q, answer in answers.items() if q.startswith("h1")
                                and q.split()[1] not in ("node", "endpoint", "volume")})
        lease = scenario.ask("h1 endpoint inspect --network plain end-h2")[0]
        self.assertEqual(lease["Addresses"], [address("plain", "h2") + "/24"])
        wait_for(lambda: scenario.fetch("h1", SERVICE_PORT, "word"), SECRET,
                 "the restored service runs with its secret", self.START_DELAY + SETTLE_SECONDS)


@for_releases(until=(0, 2, 0))
class StoredData(FixtureChecks, unittest.TestCase):
    def test_the_state_directories_open_whole(self):
        self.in_a_new_lab(self.check_state)

    def test_the_backup_restores_whole(self):
        self.in_a_new_lab(self.check_backup)


@for_releases(since=(0, 3, 0))
class LargeStoredData(FixtureChecks, unittest.TestCase):
    # The lost nodes had tasks with a policy, so new tasks wait until those nodes are down.
    START_DELAY = 30

    def test_a_stopped_cluster_upgrades_in_one_step_and_replays_its_log(self):
        self.in_a_new_lab(self.check_stopped_upgrade)

    @slow
    def test_the_state_survives_restarts_and_changes(self):
        self.in_a_new_lab(self.check_state)

    @slow
    def test_the_backup_restores_whole(self):
        self.in_a_new_lab(self.check_backup)


if __name__ == "__main__":
    main()
