#!/usr/bin/env python3
"""Searches for faults after which clients wait longer on Shoal than on real Swarm."""
import functools
import hashlib
import sys
from dataclasses import dataclass

import outages
from clusters import Lab
from fault_hosts import ShoalHost, SwarmHost
from fault_run import HOSTS, RECORDING_VERSION, SERVICES, Run, service_spec
from fault_sequences import generate
from recordings import Recordings
from reference import find_programs, swarm_cache
from search import Violation, option_parser, search


@dataclass
class Sequence:
    lines: list[str]
    name: str = "faults"

    def fingerprint(self) -> str:
        return hashlib.sha256("\n".join(self.lines).encode()).hexdigest()[:12]


@functools.cache
def swarm_recordings() -> Recordings:
    return Recordings(swarm_cache(repr([RECORDING_VERSION, *map(service_spec, SERVICES)]).encode()))


class SwarmOnly:
    """Collects the steps first, because the whole sequence is the key of Swarm's recording."""
    HOSTS = HOSTS

    def __init__(self, lab: Lab, transcript: list[str], *setup: str) -> None:
        self.lab, self.transcript = lab, transcript
        self.sequence = Sequence([" ".join(setup)])

    def take(self, *step: str) -> None:
        self.sequence.lines.append(" ".join(step))

    def on_swarm(self) -> outages.Recording:
        cache = swarm_recordings()
        if not cache.has(self.sequence):
            cache.add(self.sequence, Run(self.lab, SwarmHost).record(self.sequence.lines))
        recording = cache.load(self.sequence)[0]
        self.transcript.append(f"Swarm: {outages.summary(recording)}")
        return recording

    def finish(self) -> None:
        self.on_swarm()
        print("; ".join(self.sequence.lines), *self.transcript, sep="\n")


class Comparison(SwarmOnly):
    def finish(self) -> None:
        swarm = self.on_swarm()
        self.lab.down()
        shoal = Run(self.lab, ShoalHost).record(self.sequence.lines)
        self.transcript.append(f"Shoal: {outages.summary(shoal)}")
        unlisted = []
        for difference in outages.differences(swarm, shoal):
            if difference.accepted_as:
                print(f"LISTED {difference.accepted_as}: {difference}")
            else:
                unlisted.append(str(difference))
        if probes := outages.unrecovered(shoal):
            raise Violation("no-recovery", f"{', '.join(probes)} still failed after the repair")
        if unlisted:
            raise Violation("longer-outage", "\n    ".join(unlisted))


if __name__ == "__main__":
    parser = option_parser(__doc__)
    parser.set_defaults(steps=2)
    parser.add_argument("--swarm-only", action="store_true",
                        help="only record Swarm, and print its outages")
    options = parser.parse_args()
    find_programs("28", "sid", "forky")
    sys.exit(not search(options, SwarmOnly if options.swarm_only else Comparison, generate))
