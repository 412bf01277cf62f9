#!/usr/bin/env python3
"""Tests the comparison itself, without any daemon."""
import re
import unittest
from pathlib import Path

from container_steps import NET_ADMIN_SEEDS, SHARING_SEEDS, generate
from own_changes import COMMANDS
from probes import A, EXTERNAL_NAME, dns_answers, dns_query, upstream_response
from verdicts import LISTED, Scene, differences, renamed

PAGE = Path(__file__).resolve().parents[2] / "docs/internals/container-comparison.md"


def verdicts(key, docker, shoal, **both):
    """c1 and c2 share the overlay a1. c3 is on an internal bridge, and was renamed."""
    scene = Scene(
        "step", both | {key: docker}, both | {key: shoal},
        networks={"a1": ["overlay", "ipv6"], "z2": ["bridge", "internal"]},
        members={"c1": {"a1": ["c1", "c1.a1"]}, "c2": {"a1": ["c2", "c2.a1", "alias=db"]},
                 "c3": {"z2": ["new", "new.z2"]}},
        options={"c1": {"host": "h1", "tcp": "loopback4:8001", "only4": ""},
                 "c2": {"host": "h2", "tcp": "any6:8002"}, "c3": {"host": "h1"}},
        renames=["c3", "new"])
    return [each.listed_as() or "unlisted" for each in differences(scene)]


class Verdicts(unittest.TestCase):
    def test_a_leak_is_never_listed(self):
        for key, place in (
                ("address c3 c2 a1 4 tcp/81", "c2"), ("address outside c1 a1 4 udp/80", "c1"),
                ("address c3 c1 gwbridge 4 tcp/80", "c1"), ("name c3 db 6", "c2"),
                ("name c1 new 4", "c3"), ("name c3 c3 4", "c3"), ("egress c3 outside 6", "outside"),
                ("name c3 outside.test 4", "resolved"), ("port outside h1 eth0 4 tcp/8001", "c1"),
                ("port h1 h1 loopback 6 tcp/8001", "c1"), ("open address c3 c2 a1 4 tcp/80", "c2")):
            self.assertEqual(verdicts(key, "-", place), ["unlisted"], key)

    def test_a_loss_is_never_listed(self):
        for key, place in (
                ("address c1 c2 a1 6 tcp/80", "c2"), ("name c1 db 4", "c2"),
                ("name c3 new 4", "c3"), ("name c1 host.docker.internal 4", "h1"),
                ("port h2 h2 loopback 6 tcp/8002", "c2"), ("open egress c1 outside 4", "outside"),
                ("port outside h2 eth0 6 tcp/8002", "c2 by proxy")):
            self.assertEqual(verdicts(key, place, "-"), ["unlisted"], key)

    def test_an_overlay_must_work_even_where_dockers_does_not(self):
        self.assertEqual(verdicts("address c1 c2 a1 6 tcp/80", "-", "-"), ["unlisted"])
        self.assertEqual(verdicts("address c1 c2 a1 6 tcp/80", "-", "c2"), ["overlay-members"])
        self.assertEqual(verdicts("address c2 c1 a1 6 tcp/80", "-", "-"), [])

    def test_a_connection_may_survive_while_a_new_one_works(self):
        key = "egress c1 outside 4"
        self.assertEqual(verdicts(f"open {key}", "-", "outside", **{key: "outside"}),
                         ["connection-survives"])

    def test_a_lease_must_survive_even_where_dockers_does_not(self):
        for key in ("kept c3 z2 4", "kept c3 z2 mac", "kept c3 a1 6"):
            self.assertEqual(verdicts(key, "c3", "-"), ["unlisted"], key)
            self.assertEqual(verdicts(key, "-", "-"), ["unlisted"], key)
            self.assertEqual(verdicts(key, "-", "c3"), ["lease-survives"], key)
            self.assertEqual(verdicts(key, "c3", "c3"), [], key)

    def test_a_containers_change_must_last_even_where_docker_undoes_it(self):
        for key in ("own c3 all no-default", "own c3 z2 mac", "own c1 a1 down"):
            name = key.split()[1]
            self.assertEqual(verdicts(key, name, "-"), ["unlisted"], key)
            self.assertEqual(verdicts(key, "-", "-"), ["unlisted"], key)
            self.assertEqual(verdicts(key, "-", name), ["change-survives"], key)
        self.assertEqual(verdicts("own c1 a1 mac", "c1", "-"), ["overlay-mac"])

    def test_a_change_that_lasts_on_both_sides_excuses_no_leak(self):
        for key, place in (("egress c1 outside 4", "outside"),
                           ("port outside h1 eth0 4 tcp/8001", "c1")):
            self.assertEqual(verdicts(key, "-", place, **{"own c1 all no-default": "c1"}),
                             ["unlisted"], key)

    def test_a_rename_changes_only_the_names(self):
        before = {"name c1 c1.a1 4": "c1", "name c1 c12 4": "c12", "reverse c1 c1 a1 4": "c1.a1"}
        self.assertEqual(renamed(before, "c1", "new"), {
            "name c1 new.a1 4": "c1", "name c1 c12 4": "c12", "reverse c1 c1 a1 4": "new.a1"})

    def test_the_manual_has_the_same_list(self):
        table = PAGE.read_text().partition("## Accepted differences")[2]
        self.assertEqual(re.findall(r"^\| `(\S+)` \|", table, re.MULTILINE), list(LISTED))


class Inputs(unittest.TestCase):
    def test_the_seeds_cover_every_step_and_option(self):
        sequences = [generate(seed, 20) for seed in range(1, 26)]
        self.assertEqual(sequences[0], generate(1, 20))
        self.assertEqual({len(each) for each in sequences}, {21})
        self.assertEqual(sum(each[0] == "encrypted" for each in sequences), 5)
        words = set(re.findall(r"[\w-]+", str(sequences)))
        self.assertLessEqual(set(
            "create destroy run remove connect disconnect rename stop start restart restart-daemon "
            "reboot internal ipv6 noicc alias ip priority tcp udp only4 any6".split()), words)

    def test_the_seeds_cover_every_change(self):
        steps = [step.split() for seed in NET_ADMIN_SEEDS for step in generate(seed, 20)]
        self.assertEqual({words[2] for words in steps if words[0] == "change"}, set(COMMANDS))
        self.assertIn("gwbridge", {words[-1] for words in steps})

    def test_a_sharer_must_follow_its_owner(self):
        self.assertEqual(verdicts("shares s4 c1 net", "-", "c1"), ["sharer-follows"])
        for docker in ("c1", "-"):
            self.assertEqual(verdicts("shares s4 c1 net", docker, "-"), ["unlisted"])
        words = set(re.findall(r"[\w-]+", str([generate(seed, 20) for seed in SHARING_SEEDS])))
        self.assertLessEqual(
            set("share net ipc restart crash stop start rename reboot restart-daemon".split()),
            words)

    def test_the_upstream_knows_one_name(self):
        for name, answers in ((EXTERNAL_NAME, ["192.0.2.1"]), ("c1", [])):
            response = upstream_response(dns_query(name, A), "192.0.2.1")
            self.assertEqual(dns_answers(response), answers)


if __name__ == "__main__":
    unittest.main()
