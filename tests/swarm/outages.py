"""Finds the outages in two recordings of the same faults, and compares their lengths."""
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import zip_longest
from typing import NamedTuple, TypedDict

MARGIN_SECONDS = 15  # An outage on Shoal may be this much longer than on Swarm.
MIN_SERVING_SECONDS = 3  # A shorter run of successes does not end an outage.

Samples = list[tuple[float, bool]]  # when a probe began, and whether it passed


class Recording(TypedDict):
    """Times are seconds since the first step."""
    steps: list[tuple[float, str]]
    repaired: float
    samples: dict[str, Samples]  # by probe
    load: float  # the machine's highest load average


class Span(NamedTuple):
    start: float
    end: float

    def seconds(self) -> float:
        return self.end - self.start

    def overlap(self, other: "Span") -> float:
        return max(0, min(self.end, other.end) - max(self.start, other.start))


NEVER = Span(0, 0)


@dataclass
class Accepted:
    """A section of differences.md. `span` returns the time that does not count for a probe."""
    name: str
    span: Callable[[Recording, str], Span]


def exit_without_daemon(recording: Recording, probe: str) -> Span:
    hosts = set()
    for at, step in recording["steps"]:
        match step.split():
            case [_, "daemon", host]:
                hosts.add(host)
            case ["reboot" | "reboot-without-containerd" | "power-off" | "cut", host]:
                hosts.discard(host)
            case ["exit", host] if host in hosts:
                # The other services still have a task, and `single` runs on h4.
                if host == "h4" if probe.startswith("single/") else probe.endswith("every-address"):
                    return Span(at, recording["repaired"])
    return NEVER


ACCEPTED = [Accepted("exit-without-daemon", exit_without_daemon)]


@dataclass
class Difference:
    probe: str
    shoal: Span
    swarm: Span
    accepted_as: str  # empty if the difference is not listed

    def __str__(self) -> str:
        return f"{self.probe} failed for {self.shoal.seconds():.0f} s from second " \
            f"{self.shoal.start:.0f}, and for {self.swarm.seconds():.0f} s on Swarm"


def outages(samples: Samples) -> list[Span]:
    """Returns the outages since the first step, the longest first."""
    found: list[Span] = []
    for (at, passed), (until, _) in zip(samples, samples[1:]):
        if not passed and until > 0:
            continues = found and at - found[-1].end < MIN_SERVING_SECONDS
            found.append(Span(found.pop().start if continues else at, until))
    return sorted(found, key=Span.seconds, reverse=True)


def differences(swarm: Recording, shoal: Recording) -> Iterator[Difference]:
    """Compares each probe's longest outages with each other, then the second longest, and so on."""
    for probe, samples in sorted(shoal["samples"].items()):
        for ours, theirs in zip_longest(outages(samples), outages(swarm["samples"][probe]),
                                        fillvalue=NEVER):
            excess = ours.seconds() - theirs.seconds() - MARGIN_SECONDS
            if excess > 0:
                names = (each.name for each in ACCEPTED
                         if ours.overlap(each.span(shoal, probe)) >= excess)
                yield Difference(probe, ours, theirs, next(names, ""))


def unrecovered(recording: Recording) -> list[str]:
    """Returns the probes that still failed when the run ended."""
    return sorted(probe for probe, samples in recording["samples"].items() if not samples[-1][1])


def summary(recording: Recording) -> str:
    parts = [f"load {recording['load']:.1f}"]
    for probe, samples in sorted(recording["samples"].items()):
        if found := sorted(outages(samples)):
            parts.append(" ".join([probe, *(f"{start:.0f}..{end:.0f}" for start, end in found)]))
    return ", ".join(parts)
