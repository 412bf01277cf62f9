#!/usr/bin/env python3
"""Runs the same scenarios on real Swarm and on Shoal, and fails on each unlisted difference.

Swarm's recordings are kept in ~/.cache/shoal, so a later run needs Swarm only for new scenarios.
Both systems have races. A scenario with an unlisted difference therefore runs again on both sides,
and passes if one run of Shoal has none. A broken guarantee counts even if Shoal shows it only once.
"""
import argparse
import fnmatch
import multiprocessing
import os
import re
import signal
import sys
import tempfile
import time
from pathlib import Path

import clusters
import listed
from compare import differences
from facts import facts_of
from recorder import record
from recordings import Recordings
from reference import find_programs, swarm_cache
from scenarios import WRITTEN
from sequences import sequence

SEQUENCES = 100
GUARANTEES = re.compile(r"order\[.*|restart\[.*|new tasks on unavailable nodes")


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("patterns", nargs="*", metavar="PATTERN",
                        help="run only the matching scenarios, such as 'drain-*' or seed-7")
    parser.add_argument("--jobs", type=int, default=10 * os.cpu_count(),
                        help="scenarios that run at the same time")
    parser.add_argument("--repeats", type=int, default=2,
                        help="how often a scenario with an unlisted difference runs again")
    parser.add_argument("--keep", type=Path, metavar="DIRECTORY",
                        help="keep Shoal's recordings there, and reuse the ones that it has")
    parser.add_argument("--listed", action="store_true", help="also print the listed differences")
    return parser.parse_args()


def record_on(side, scenarios, recordings, jobs):
    """Adds one recording of each scenario, unless its run fails."""
    def done(scenario, recording):
        if "error" in recording:
            print(f"{scenario.name} could not run on {side.NAME}:\n{recording['error']}")
        else:
            recordings.add(scenario, recording)

    def record_group(group):
        with side() as cluster:
            record(cluster, group, jobs, done)

    # The scenarios that change nodes mostly wait for each other, so they get a second cluster.
    groups = [[each for each in scenarios if bool(each.schedule()) == changes_nodes]
              for changes_nodes in (False, True)]
    processes = [multiprocessing.get_context("fork").Process(target=record_group, args=(group,))
                 for group in groups if group]
    begun = time.monotonic()
    try:
        for process in processes:
            process.start()
        for process in processes:
            process.join()
    finally:
        for process in multiprocessing.active_children():
            process.terminate()
    if scenarios:
        print(f"ran {len(scenarios)} scenarios on {side.NAME} in {time.monotonic() - begun:.0f} s")


class Verdict:
    """The differences of all runs of one scenario."""

    def __init__(self, scenario, swarm, shoal):
        theirs, ours = ([facts_of(scenario, recording) for recording in side.load(scenario)]
                        for side in (swarm, shoal))
        self.ran = bool(theirs and ours)
        found = [list(differences(scenario, theirs, facts)) for facts in ours if theirs]
        self.listed = [each for one in found for each in one if listed.entries_for(each)]
        unlisted = [[each for each in one if not listed.entries_for(each)] for one in found]
        # One clean run is needed. Differences that move between keys from run to run still count.
        self.failures = min(unlisted, key=len, default=[])
        others = [each for one in unlisted if one is not self.failures for each in one]
        self.failures += [each for each in others if GUARANTEES.fullmatch(each.key)]
        self.unrepeated = [each for each in others if not GUARANTEES.fullmatch(each.key)]
        self.passed = self.ran and not self.failures


def compare(scenarios, swarm, shoal, arguments):
    for side, recordings in ((clusters.Swarm, swarm), (clusters.Shoal, shoal)):
        record_on(side, [each for each in scenarios if not recordings.has(each)], recordings,
                  arguments.jobs)
    verdicts = {each.name: Verdict(each, swarm, shoal) for each in scenarios}
    # Swarm goes first, as another outcome there explains a difference without a new run of Shoal.
    for side, recordings in [(clusters.Swarm, swarm), (clusters.Shoal, shoal)] * arguments.repeats:
        again = [each for each in scenarios if not verdicts[each.name].passed]
        record_on(side, again, recordings, arguments.jobs)
        verdicts |= {each.name: Verdict(each, swarm, shoal) for each in again}
    return verdicts


def report(verdicts, arguments):
    """Returns whether the test passed."""
    for name, verdict in verdicts.items():
        for each in verdict.listed if arguments.listed else []:
            print(f"LISTED {each}")
        for each in verdict.unrepeated if verdict.passed else []:
            print(f"NOT REPEATED {each}")
        for each in verdict.failures:
            print(f"UNLISTED {each}")
        if not verdict.ran:
            print(f"NOT RUN {name}")
    seen = [entry for verdict in verdicts.values() for each in verdict.listed
            for entry in listed.entries_for(each)]
    stale = [] if arguments.patterns else \
        [entry for entry in listed.ENTRIES if entry not in seen and not entry.racy]
    for entry in stale:
        print(f"NO LONGER A DIFFERENCE: {entry.swarm}")
    passed = sum(verdict.passed for verdict in verdicts.values())
    repeated = sum(verdict.passed and bool(verdict.unrepeated) for verdict in verdicts.values())
    print(f"{passed} of {len(verdicts)} scenarios show no unlisted difference,",
          f"{repeated} of them only in a repeated run")
    return passed == len(verdicts) and not stale


def stop(*_):
    """A second signal must not interrupt the removal of the clusters."""
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)
    raise KeyboardInterrupt


def main():
    arguments = parse_arguments()
    scenarios = [each for each in WRITTEN + [sequence(seed) for seed in range(SEQUENCES)]
                 if any(fnmatch.fnmatch(each.name, one) for one in arguments.patterns or ["*"])]
    if not scenarios:
        sys.exit(f"no scenario matches {' '.join(arguments.patterns)}: see scenarios.py")
    find_programs("26.1", "trixie")
    swarm = Recordings(swarm_cache((clusters.HERE / "task.sh").read_bytes()))
    signal.signal(signal.SIGINT, stop)
    signal.signal(signal.SIGTERM, stop)
    with tempfile.TemporaryDirectory() as directory:
        verdicts = compare(scenarios, swarm, Recordings(arguments.keep or directory), arguments)
    return 0 if report(verdicts, arguments) else 1


if __name__ == "__main__":
    sys.exit(main())
