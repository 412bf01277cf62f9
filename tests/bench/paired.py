"""Comparisons of traffic that can resolve a few percent on a noisy machine.

The systems take turns in rounds of a fraction of a second, forwards and then backwards, so that
drift hits all of them alike. Client and server each have a CPU (measure.py). A ratio is the median
of the rounds' ratios, with its 95% confidence interval. CPU time is that of the whole machine,
softirqs included, so nothing else may run.

If SHOAL_BASELINE_BIN_DIR names the programs of another build, that build takes part in its own lab.
"""

import contextlib
import json
import math
import os
import statistics
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import ContextManager, TypeVar
from unittest import mock

from measure import CLIENT_CPU, Place, Series, say

HEADER = ("| what | Shoal | against | ratio (median, 95% interval) | bar | |",
          "|---|---|---|---|---|---|")
MIN_ROUNDS = 10
STREAM_BYTES = "256M"
CONNECT_MS = 250

T = TypeVar("T")
# Runs one round, and returns the rate and the amount of work.
Load = Callable[[], tuple[float, float]]


@dataclass
class Samples:
    rate: Series
    cost: Series


def busy_seconds() -> float:
    """Returns a clock of all CPUs' busy time. The kernel measures idle time, and only samples the
    other kinds."""
    with open("/proc/stat", encoding="ascii") as stat:
        fields = stat.readline().split()
    idle, iowait, steal = (int(fields[index]) for index in (4, 5, 8))
    unused = (idle + iowait + steal) / os.sysconf("SC_CLK_TCK")
    return time.monotonic() * os.cpu_count() - unused


def interval(ours: Series, theirs: Series) -> tuple[float, float, float]:
    """Returns the median ratio and its interval, which assumes no distribution (sign test)."""
    ratios = sorted(a / b for a, b in zip(ours.samples, theirs.samples))
    count, outside = len(ratios), 0
    while sum(math.comb(count, k) for k in range(outside + 2)) / 2**count <= 0.025:
        outside += 1
    return statistics.median(ratios), ratios[outside], ratios[-1 - outside]


def take_turns(seconds: float, loads: dict[str, Load], rate_unit: str,
               cost_unit: str) -> dict[str, Samples]:
    """A load's amount must be scaled so that seconds divided by it give `cost_unit`."""
    samples = {name: Samples(Series(rate_unit), Series(cost_unit)) for name in loads}
    for load in loads.values():
        load()  # This warms caches and neighbor tables.
    deadline, rounds = time.monotonic() + seconds, 0
    while rounds < MIN_ROUNDS or rounds % 2 or time.monotonic() < deadline:
        for name in list(loads)[:: -1 if rounds % 2 else 1]:
            before = busy_seconds()
            rate, amount = loads[name]()
            samples[name].cost.add((busy_seconds() - before) / amount)
            samples[name].rate.add(rate)
        rounds += 1
    say(f"{rounds} rounds: " + ", ".join(
        f"{name} {each.rate.median():.4g} {rate_unit}" for name, each in samples.items()))
    return samples


def throughput(seconds: float, ways: dict[str, tuple[Place, str, int]]) -> dict[str, Samples]:
    """Each way is a client, and the address and port of an iperf3 server."""
    def stream(client: Place, address: str, port: int) -> Load:
        def load() -> tuple[float, float]:
            report = client.run(*CLIENT_CPU, "iperf3", "-J", "-c", address, "-p", port,
                                "-n", STREAM_BYTES)
            received = json.loads(report)["end"]["sum_received"]
            return received["bits_per_second"] / 1e9, received["bytes"] / 1e9
        return load

    return take_turns(seconds, {name: stream(*way) for name, way in ways.items()},
                      "Gb/s", "ns/byte")


def connections(seconds: float, program: str,
                ways: dict[str, tuple[Place, str, int]]) -> dict[str, Samples]:
    """`program` is connect_load, which also serves at each way's address and port."""
    def connect(client: Place, address: str, port: int) -> Load:
        def load() -> tuple[float, float]:
            rate = float(client.run(*CLIENT_CPU, program, address, port, CONNECT_MS))
            return rate, rate * CONNECT_MS / 1e9
        return load

    return take_turns(seconds, {name: connect(*way) for name, way in ways.items()},
                      "/s", "us/connection")


def rows(what: str, ours: Samples, against: str, theirs: Samples,
         bar: float | None = None) -> list[str]:
    """Returns a row for the rate, and one for the CPU time."""
    def row(title: str, one: Series, other: Series, least: float | None) -> str:
        middle, low, high = interval(one, other)
        verdict = "| | |"
        if least:
            word = "met" if middle >= least else "MISSED"
            verdict = f"| >= {least} | {word}{', within noise' if low < least < high else ''} |"
        return (f"| {title} | {one.text()} | {against} {other.text()} "
                f"| {middle:.3f} ({low:.3f} to {high:.3f}) {verdict}")

    return [row(what, ours.rate, theirs.rate, bar),
            row(f"{what}: CPU time", ours.cost, theirs.cost, None)]


@contextlib.contextmanager
def baseline(make: Callable[[], ContextManager[T]]) -> Iterator[T | None]:
    """Enters and leaves `make()` in the environment of the baseline's lab, if there is one."""
    programs = os.environ.get("SHOAL_BASELINE_BIN_DIR")
    if not programs:
        yield None
        return
    variables = {**os.environ, "SHOAL_LAB": os.environ.get("SHOAL_LAB", "")[:11] + "b",
                 "SHOAL_BIN_DIR": os.path.abspath(programs)}
    stack = contextlib.ExitStack()
    with mock.patch.dict(os.environ, variables):
        made = stack.enter_context(make())
        variables = dict(os.environ)
    try:
        yield made
    finally:
        with mock.patch.dict(os.environ, variables):
            stack.close()
