#!/usr/bin/env python3
"""What the daemon pays for one more overlay endpoint, and at rest, as its host fills up.

Each size has a lab host that is a cluster of its own, so the manager's work is included. The hosts
take turns: in each round, one attaches a few namespaces and detaches them again. The CPU time of an
operation includes all the daemon's work in the 0.15 s that follow it.
"""

import argparse
import collections
import contextlib
import os
import pathlib
import sys
import time

from measure import CLEAR_CLUSTER, REPO, Series, ratio, resident_mb, say

sys.path.append(str(REPO / "tests/cluster"))
import search_path  # noqa: E402, F401
from dense_host import DenseHost  # noqa: E402
from lab import Lab  # noqa: E402

SIZES = (30, 300, 1000)
BATCH = 5
PAUSE_SECONDS = 0.15  # after each operation, for the work that its notifications cause
SETTLE_SECONDS = 6


def cpu_ms(pid):
    """This clock counts the threads that have ended too."""
    return time.clock_gettime_ns(~pid << 3 | 2) / 1e6


def thread_ms(pid):
    used = collections.Counter()
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):
            name = (task / "comm").read_text().strip()
            used[name] += int((task / "schedstat").read_text().split()[0]) / 1e6
    return used


class Host:
    """One size, and what was measured there."""

    def __init__(self, crowd, size, networks):
        self.crowd, self.size, self.pid = crowd, size, crowd.pid()
        self.networks = [f"net{index}" for index in range(networks)]
        self.cpu = {"attach": Series("ms"), "detach": Series("ms")}
        self.threads = collections.defaultdict(collections.Counter)
        self.idle = 0.0  # as a share of a core
        crowd.shoal("init", CLEAR_CLUSTER)
        for index, network in enumerate(self.networks):
            crowd.shoal("network", "create", "-d", "overlay", "--attachable",
                        "--subnet", f"10.{100 + index}.0.0/20", network)
        before = crowd.descriptors()
        crowd.grow(size, self.networks)
        self.descriptors = (crowd.descriptors() - before) / size
        self.spare = crowd.namespaces(BATCH)

    def charge(self, what, action):
        cpu, threads = cpu_ms(self.pid), thread_ms(self.pid)
        for name in self.spare:
            action(name)
            time.sleep(PAUSE_SECONDS)
        self.cpu[what].add((cpu_ms(self.pid) - cpu) / BATCH)
        self.threads[what] += thread_ms(self.pid) - threads

    def take_turn(self):
        self.charge("attach", lambda name: self.crowd.attach(name, self.networks[0]))
        self.charge("detach", self.crowd.detach)


def rest(hosts, seconds):
    time.sleep(SETTLE_SECONDS)
    before = [(cpu_ms(host.pid), thread_ms(host.pid)) for host in hosts]
    time.sleep(seconds)
    for host, (cpu, threads) in zip(hosts, before):
        host.idle = (cpu_ms(host.pid) - cpu) / seconds / 1e3
        host.threads["rest"] = thread_ms(host.pid) - threads


def table(hosts):
    def row(what, cell):
        return f"| {what} | " + " | ".join(cell(host) for host in hosts) + " |"

    rows = [row("Endpoints", lambda host: str(host.size)), "|---" * (len(hosts) + 1) + "|"]
    for what in hosts[0].cpu:
        rows.append(row(f"CPU per {what}", lambda host, w=what: host.cpu[w].text()))
        rows.append(row("Ratio", lambda host, w=what: "{:.2f} ({:.2f} to {:.2f})".format(
            *ratio(host.cpu[w], hosts[0].cpu[w]))))
    rows.append(row("Idle CPU", lambda host: f"{host.idle:.2%}"))
    rows.append(row("Descriptors per endpoint", lambda host: f"{host.descriptors:.1f}"))
    rows.append(row("Resident memory", lambda host: f"{resident_mb(host.pid):.0f} MB"))
    return "\n".join(rows) + "\n"


def measure(options, sizes=SIZES, networks=1, idle_seconds=60, keep=False):
    """Returns the table of results."""
    lab = Lab(os.environ.get("SHOAL_LAB") or "density")
    with contextlib.ExitStack() as stack:
        lab.down()
        if not keep:
            stack.callback(lab.down)
        lab.up(len(sizes), join=False)
        hosts = []
        for number, size in enumerate(sizes, 1):
            crowd = stack.enter_context(contextlib.closing(DenseHost(lab, f"h{number}")))
            begun = time.monotonic()
            hosts.append(Host(crowd, size, networks))
            say(f"h{number}: {size} endpoints after {time.monotonic() - begun:.0f} s, "
                f"pid {hosts[-1].pid}")
        rest(hosts, idle_seconds)
        for _ in range(options.rounds):
            for host in hosts:
                host.take_turn()
        for host in hosts:
            for what, used in host.threads.items():
                say(f"{host.size} endpoints, {what}, ms by thread: "
                    + ", ".join(f"{name} {ms:.0f}" for name, ms in used.most_common(6)))
        return table(hosts)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sizes", type=int, nargs="+", default=SIZES)
    parser.add_argument("--networks", type=int, default=1, help="overlays that share the endpoints")
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--idle-seconds", type=int, default=60)
    parser.add_argument("--keep", action="store_true",
                        help="leave the lab up; it is named by SHOAL_LAB, or else `density`")
    options = parser.parse_args()
    print(measure(options, options.sizes, options.networks, options.idle_seconds, options.keep))


if __name__ == "__main__":
    main()
