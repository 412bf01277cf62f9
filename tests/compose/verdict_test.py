#!/usr/bin/env python3
"""Tests the generator and the comparison without a daemon."""
import unittest
from pathlib import Path

from engines import Event
from generator import Project, Step, generate
from player import event_facts
from verdict import DEFAULTS, unreported

MODEL = {"services": {
    "db": {"environment": {}, "volumes": ["data:/data"]},
    "script": {"environment": {}},
    "web": {"environment": {}, "volumes": ["/mnt"], "restart": "no",
            "depends_on": {"db": {"condition": "service_started"}}}}}
LOST_FILES = "  update   service db: secrets\n"


def step(action, target="", detail=""):
    return Step(action, target, detail, MODEL, {})


def found(docker, shoal, plan="", second=step("crash", "db", "3")):
    sides = ([{"facts": {}, "output": plan}, {"facts": facts, "output": ""}]
             for facts in (docker, shoal))
    return [each.fact for each in unreported(Project("shop", [step("up"), second]), *sides)]


class Comparison(unittest.TestCase):
    def test_a_changed_missing_or_extra_fact_differs(self):
        self.assertEqual(found({"db: a": 1, "db: b": 1, "db: same": 1},
                               {"db: a": 2, "db: c": 1, "db: same": 1}), ["a", "b", "c"])

    def test_a_missing_container_is_one_difference(self):
        self.assertEqual(found({"db: running": 1, "db: a": 1}, {"db: running": 0}), ["running"])

    def test_a_report_covers_only_its_service_and_its_difference(self):
        def lost(key, plan=LOST_FILES, started=True):
            both = {"db: started": started, "web: started": started}
            return found({key: "by-db", **both}, {key: "", **both}, plan)

        self.assertFalse(lost("db: layer /tmp"))
        self.assertTrue(lost("db: layer /tmp", plan=""))
        self.assertTrue(lost("db: layer /tmp", started=False))
        self.assertTrue(lost("web: layer /tmp"))
        self.assertTrue(lost("db: files /mnt/filled"))

    def test_a_start_between_two_steps_is_a_restart(self):
        def lost(revived):
            steps = [step("up"), step("sicken", "db"), step("up")]
            docker, shoal = ([{"facts": {}, "output": LOST_FILES},
                              {"facts": {"db: layer /tmp": layer}, "output": "", **more},
                              {"facts": {"db: layer /tmp": layer}, "output": ""}]
                             for layer, more in (("by-db", {}), ("", {"revived": revived})))
            return [len(each.steps) for each in unreported(Project("shop", steps), docker, shoal)]

        self.assertEqual(lost(["db"]), [2])
        self.assertEqual(lost(["web"]), [2, 3])

    def test_the_default_restart_covers_no_outage_no_ignored_stop_and_no_own_policy(self):
        down, up = {"db: running": 0}, {"db: running": 1}
        self.assertFalse(found(down, up))
        self.assertTrue(found(up, down))
        self.assertTrue(found(down, up, second=step("stop", "db")))
        self.assertTrue(found({"web: running": 0}, {"web: running": 1},
                              second=step("crash", "web", "3")))

    def test_only_a_server_may_be_restarted_or_replaced(self):
        plan = "  healthcheck: an unhealthy task is stopped (db, script)\n"
        for key, differs in (("db", False), ("script", True)):
            crashed = found({f"{key}: running": 0}, {f"{key}: running": 1},
                            second=step("crash", key, "3"))
            sickened = found({f"{key}: started": False}, {f"{key}: started": True}, plan,
                             second=step("sicken", key))
            self.assertEqual((bool(crashed), bool(sickened)), (differs, differs))

    def test_the_manual_states_each_default(self):
        page = Path(__file__).parents[2] / "docs/reference/compose.md"
        for *_, words in DEFAULTS:
            self.assertIn(words, page.read_text(encoding="utf-8"))

    def test_services_start_in_order_and_stop_in_reverse(self):
        for action, event, wrong in (("up", "start", False), ("stop", "die", True)):
            events = [Event(1, event, "db", "0"), Event(2, event, "web", "0")]
            self.assertEqual(event_facts(step(action), events)["web: out of order with db"], wrong)


class Generator(unittest.TestCase):
    def test_the_seed_decides_the_project(self):
        self.assertEqual(generate(7).fingerprint(), generate(7).fingerprint())
        self.assertEqual(len({generate(seed).fingerprint() for seed in range(100)}), 100)

    def test_the_default_seeds_have_every_kind_of_service_and_step(self):
        text = repr([generate(seed) for seed in range(1, 26)])
        for word in ("service_healthy", "service_completed_successfully", "NEEDS", "LISTEN",
                     "'interval': '1m'", "host-gateway", "network_mode", "secrets", "configs",
                     "scale", "action='sicken'", "action='restart'", "detail='file'"):
            self.assertTrue(word in text, word)


if __name__ == "__main__":
    unittest.main()
