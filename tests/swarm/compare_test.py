#!/usr/bin/env python3
"""Tests the comparison on small invented recordings, and the manual's table of differences."""
import copy
import unittest
from datetime import datetime, timezone
from pathlib import Path

import listed
import steps
from compare import Difference, differences
from facts import facts_of
from scenarios import WRITTEN
from sequences import sequence

REFERENCE = Path(__file__).resolve().with_name("differences.md")
SCENARIO = steps.Scenario("web", [steps.create(), steps.update(version=2)])
EPOCH = 1_800_000_000


def stamp(seconds):
    return datetime.fromtimestamp(EPOCH + seconds, timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def recording(prefix="a", node="node-1", old_exit=12, returned=15):
    """One replica is created, and replaced by an update in which the new task starts at 13 s."""
    old, new, service = (prefix * 24 + last for last in "123")

    def task(identity, version, state, created):
        return {"ID": identity, "ServiceID": service, "NodeID": node, "Slot": 1,
                "CreatedAt": stamp(created), "DesiredState": state,
                "Status": {"State": state, "Timestamp": stamp(created + 2)},
                "Spec": {"ContainerSpec": {"Env": [f"VERSION={version}"]}}}

    def step(begun, tasks, client_time):
        services = [{"ID": service, "Version": {"Index": begun + ord(prefix)},
                     "Spec": {"Name": "web-x", "Mode": {"Replicated": {"Replicas": 1}}}}]
        client = {"code": 0, "stdout": "", "stderr": "", "time": EPOCH + client_time}
        return {"begun": EPOCH + begun, "ended": EPOCH + begun + 9, "settled": True,
                "clients": [client], "services": services, "inspected": services, "tasks": tasks}

    updated = [task(old, 1, "shutdown", 1), task(new, 2, "running", 11)]
    journal = [(old, "start", 2), (old, "stop", 11), (old, "exit", old_exit), (new, "start", 13)]
    return {"name": "web-x", "directory": f"/{prefix}/web", "events": [],
            "nodes": {"node-1": "h1", "node-2": "h2"}, "service_names": {service: "web-x"},
            "journal": [(who, word, EPOCH + time) for who, word, time in journal],
            "steps": [step(0, [task(old, 1, "running", 1)], 5), step(10, updated, returned),
                      step(20, copy.deepcopy(updated), 21)]}


def found(ours, theirs=None):
    runs = [facts_of(SCENARIO, each) for each in theirs or [recording()]]
    return list(differences(SCENARIO, runs, facts_of(SCENARIO, ours)))


class Comparison(unittest.TestCase):
    def assert_unlisted(self, ours, *keys):
        self.assertLessEqual(set(keys), {each.key for each in found(ours)
                                         if not listed.entries_for(each)})

    def test_ids_versions_and_the_choice_of_a_node_do_not_count(self):
        self.assertEqual(found(recording(prefix="b", node="node-2")), [])

    def test_exit_code(self):
        ours = recording()
        ours["steps"][1]["clients"][0]["code"] = 1
        self.assert_unlisted(ours, "client exit code")

    def test_client_that_returns_early(self):
        self.assert_unlisted(recording(returned=12), "after the client returned")

    def test_tasks_that_overlap(self):
        self.assert_unlisted(recording(old_exit=14),
                             "order[updates stop-first, rollbacks stop-first]")

    def test_task_that_is_not_replaced(self):
        ours = recording()
        ours["steps"][1]["tasks"] = ours["steps"][0]["tasks"]
        self.assert_unlisted(ours, "slots", "live tasks")

    def test_values_in_documents(self):
        ours = recording()
        ours["steps"][1]["tasks"][1]["Status"]["Message"] = "running"
        ours["steps"][1]["services"][0]["UpdateStatus"] = {"State": "paused"}
        self.assert_unlisted(ours, "task[new v2 running].Status.Message",
                             "service[old].UpdateStatus.State")

    def test_logs(self):
        ours = recording()
        ours["steps"][2]["clients"][0]["stdout"] = f"web-x.1.{'a' * 24}2@h1    | hello\n"
        self.assert_unlisted(ours, "logs[running after start]")

    def test_step_that_never_ends(self):
        ours = recording()
        ours["steps"][1]["settled"] = False
        self.assert_unlisted(ours, "slots")

    def test_each_outcome_of_swarm_is_accepted(self):
        self.assertEqual(found(recording(returned=12), [recording(), recording(returned=12)]), [])


class Listed(unittest.TestCase):
    maxDiff = None

    def test_the_page_has_the_same_table(self):
        page = REFERENCE.read_text(encoding="utf-8")
        rows = [line for line in page.splitlines() if line.startswith("| ")][1:]
        self.assertEqual(rows, [entry.row() for entry in listed.ENTRIES])

    def test_a_missing_event_is_not_accepted(self):
        bare, paused = "swarm update name=x", "swarm update name=x updatestate.new=paused"
        for shoal, accepted in (([paused], True), ([bare], False), ("<absent>", False)):
            difference = Difference("web", 1, "update", "service events", [[bare, paused]], shoal,
                                    {})
            self.assertEqual(bool(listed.entries_for(difference)), accepted, shoal)


class Scenarios(unittest.TestCase):
    def test_names_are_unique(self):
        self.assertEqual(len({each.name for each in WRITTEN}), len(WRITTEN))

    def test_a_seed_always_gives_the_same_sequence(self):
        self.assertEqual(sequence(7).fingerprint(), sequence(7).fingerprint())
        self.assertNotEqual(sequence(7).steps, sequence(8).steps)


if __name__ == "__main__":
    unittest.main()
