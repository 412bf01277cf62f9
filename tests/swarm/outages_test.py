#!/usr/bin/env python3
"""The comparison of outages, on made-up recordings."""
import re
import unittest
from pathlib import Path

from fault_sequences import generate
from outages import ACCEPTED, Recording, differences, outages, unrecovered

PROBE = "single/any-address"
UNLISTED = [""]


def recording(*failing: tuple[int, int], steps: str = "exit h4", probe: str = PROBE) -> Recording:
    """The steps are 20 s apart. The repair is at 70 s, and the run ends at 120 s."""
    samples = [(at, not any(start <= at < end for start, end in failing)) for at in range(-30, 120)]
    return Recording(steps=[(20 * index, step) for index, step in enumerate(steps.split("; "))],
                     repaired=70, samples={probe: samples}, load=0)


def verdicts(swarm: Recording, shoal: Recording) -> list[str]:
    return [difference.accepted_as for difference in differences(swarm, shoal)]


class Outages(unittest.TestCase):
    def test_an_outage_may_be_15_seconds_longer(self) -> None:
        self.assertEqual(verdicts(recording((0, 5)), recording((20, 40))), [])
        self.assertEqual(verdicts(recording((0, 5)), recording((20, 41))), UNLISTED)

    def test_shoal_may_be_better(self) -> None:
        self.assertEqual(verdicts(recording((0, 60)), recording()), [])

    def test_an_outage_of_swarm_excuses_only_one_of_shoal(self) -> None:
        self.assertEqual(verdicts(recording((0, 60)), recording((0, 20), (70, 90))), UNLISTED)

    def test_outages_are_paired_by_length(self) -> None:
        self.assertEqual(verdicts(recording((0, 1), (20, 60)), recording((20, 60))), [])

    def test_a_lucky_request_does_not_end_an_outage(self) -> None:
        self.assertEqual(outages(recording((0, 9), (11, 20), (23, 25))["samples"][PROBE]),
                         [(0, 20), (23, 25)])

    def test_failures_during_the_setup_excuse_nothing(self) -> None:
        self.assertEqual(verdicts(recording((-30, -5)), recording((0, 20))), UNLISTED)

    def test_an_outage_must_end(self) -> None:
        self.assertEqual(unrecovered(recording((0, 110))), [])
        self.assertEqual(unrecovered(recording((115, 120))), [PROBE])


class Listed(unittest.TestCase):
    def test_the_page_lists_the_same_differences(self) -> None:
        page = Path(__file__).with_name("differences.md").read_text(encoding="utf-8")
        self.assertEqual(re.findall(r"^### (.*)", page, re.M), [each.name for each in ACCEPTED])

    def test_an_exit_is_excused_only_while_its_own_daemon_is_down(self) -> None:
        held, listed = "pause daemon h4; exit h4", ["exit-without-daemon"]
        for steps, probe, outage, expected in (
                (held, PROBE, (20, 85), listed),
                (held, "pair/every-address", (20, 70), listed),
                (held, PROBE, (20, 86), UNLISTED),
                (held, PROBE, (0, 70), UNLISTED),
                (held, "pair/any-address", (20, 70), UNLISTED),
                ("pause daemon h3; exit h3", PROBE, (20, 70), UNLISTED),
                ("pause daemon h1; exit h4", PROBE, (20, 70), UNLISTED),
                ("pause containerd h4; exit h4", PROBE, (20, 70), UNLISTED),
                ("pause daemon h4; power-off h4", PROBE, (20, 70), UNLISTED),
                ("pause daemon h4; reboot h4; exit h4", PROBE, (40, 70), UNLISTED)):
            with self.subTest(steps=steps, probe=probe, outage=outage):
                shoal = recording(outage, steps=steps, probe=probe)
                self.assertEqual(verdicts(recording(probe=probe), shoal), expected)


class Sequences(unittest.TestCase):
    def test_a_seed_always_gives_the_same_sequence(self) -> None:
        self.assertEqual(generate(7, 5), generate(7, 5))

    def test_the_default_seeds_differ_and_have_every_kind_of_fault(self) -> None:
        sequences = {tuple(generate(seed, 2)) for seed in range(1, 21)}
        self.assertEqual(len(sequences), 20)
        kinds = {re.sub(r" h?\d+", "", step) for each in sequences for step in each[1:]}
        self.assertEqual(kinds, {
            "exit", "reboot", "reboot-without-containerd", "power-off", "cut", "stop daemon",
            "kill daemon", "pause daemon", "stop containerd", "pause containerd", "wait"})


if __name__ == "__main__":
    unittest.main()
