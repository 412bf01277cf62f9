"""The checks that follow every scenario: no healthy node was declared down, and nothing leaked."""

import collections
import contextlib
import json
import os
import re
import time

from scale_lab import Failure, converge, converge_each, each

KEPT_EVENTS = 4096
FAILED = re.compile(r"gossip member changed .*address=([\d.]+):\d+ .*state=failed")
# These bridges stay after their first use.
BRIDGES = {"shoal_gwbridge"}
# Thread pools and connections that start on first use stay too. The allowance does not grow with
# the lab, so in a large lab it cannot hide a leak for each peer or each remote endpoint.
SPARE = {"descriptors": 12, "threads": 8}
LEAK_SECONDS = 20


class DownWatch:
    """Reads every host's log and every manager's events, which also show a short false verdict."""

    def __init__(self, lab):
        self.lab, self.offsets = lab, dict.fromkeys(lab.hosts, 0)
        self.since = dict.fromkeys(lab.hosts, time.time())
        self.verdicts = []  # (who declared it, the host that was declared down, the evidence)
        self.suspicions = 0

    def read_events(self):
        """A daemon keeps events in memory, so call this before a manager is killed."""
        by_name = {host.name: host for host in self.lab.hosts}
        for manager in self.lab.managers:
            now = time.time()
            lines = manager.shoal("events", "--since", f"{self.since[manager]:.6f}", "--until",
                                  f"{now:.6f}", "--format", "json").splitlines()
            self.since[manager] = now
            if len(lines) >= KEPT_EVENTS:
                raise Failure(f"{manager} has dropped events, which may have marked a node as down")
            for line in lines:
                attributes = json.loads(line)["Actor"]["Attributes"]
                if attributes.get("state.new") == "down":
                    self.verdicts.append(("the managers", by_name[attributes["name"]], line))

    def read_logs(self):
        by_address = {host.env["ADDRESS"]: host for host in self.lab.hosts}
        for host in self.lab.hosts:
            with host.log.open("rb") as log:
                log.seek(self.offsets[host])
                text = log.read().rpartition(b"\n")[0]
            self.offsets[host] += len(text)
            self.suspicions += text.count(b"state=suspect")
            for line in text.decode(errors="replace").splitlines():
                if failed := FAILED.search(line):
                    self.verdicts.append((host, by_address[failed[1]], line))

    def take(self):
        self.read_events()
        self.read_logs()
        verdicts, self.verdicts = self.verdicts, []
        return verdicts

    def check(self, lost=()):
        """Fails if a host other than the lost ones was declared down since the last check."""
        wrong = [verdict for verdict in self.take() if verdict[1] not in lost
                 and verdict[0] not in lost]
        if wrong:
            names = sorted({verdict[1].name for verdict in wrong})
            raise Failure(f"healthy nodes were declared down {len(wrong)} times: {names[:20]}; "
                          f"first by {wrong[0][0]}: {wrong[0][2]}")

    def require_seen(self, lost):
        """Proves that this watch works: it must have seen both verdicts on each lost host."""
        self.read_events()
        self.read_logs()
        for by_managers in (True, False):
            seen = {host for by, host, _ in self.verdicts if (by == "the managers") == by_managers}
            if set(lost) - seen:
                raise Failure(f"no {'event' if by_managers else 'log line'} says that these hosts "
                              f"were lost: {set(lost) - seen}")


def cluster_connections(host):
    """Returns the remote address of each open connection to the host's cluster port."""
    rows = [line.split() for table in ("tcp", "tcp6")
            for line in host.proc(f"net/{table}").read_text().splitlines()[1:]]
    return [row[2].split(":")[0] for row in rows if row[1].endswith(f":{2377:04X}")
            and row[9] != "0"]


def count_kinds(directory, describe):
    kinds = collections.Counter()
    for entry in directory.iterdir():
        with contextlib.suppress(OSError):
            kinds[re.sub(r"\d", "", describe(entry).strip())] += 1
    return kinds


def holdings(host):
    """Returns the things on a host that a scenario could leak."""
    counters = host.status()["Counters"]
    links = set(re.findall(r"^\s*(\S+):", host.proc("net/dev").read_text(), re.M))
    mounts = host.proc("mountinfo").read_text()
    descriptors = count_kinds(host.proc("fd"), os.readlink)
    if host in host.lab.managers:
        # Each node may have one connection to each manager, whichever of them is the leader.
        descriptors["socket:[]"] -= len(set(cluster_connections(host)))
    return {"links": links - BRIDGES,
            "namespaces": set(re.findall(r" (/run/\S+) .* - nsfs ", mounts)),
            "gateway endpoints": counters["local_endpoints"],
            "remote endpoints": counters["worker_peer_endpoints"],
            "descriptors": descriptors,
            "threads": count_kinds(host.proc("task"), lambda task: (task / "comm").read_text())}


class Inventory:
    """Records what the cluster holds now, for a comparison after a scenario has cleaned up."""

    def __init__(self, lab):
        self.lab, self.objects = lab, self.cluster_objects(lab)
        self.held = dict(zip(lab.hosts, each(holdings, lab.hosts)))

    @staticmethod
    def cluster_objects(lab):
        return {(kind, identifier) for kind in ("node", "endpoint", "service")
                for identifier in lab.managers[0].shoal(kind, "ls", "-q").split()}

    def leaks(self, host):
        before, now = self.held[host], holdings(host)
        grown = {what: now[what] - before[what] for what, spare in SPARE.items()
                 if now[what].total() > before[what].total() + spare}
        return grown | {what: (before[what], now[what]) for what in now
                        if what not in SPARE and now[what] != before[what]}

    def check(self):
        converge("the cluster has the same objects as before",
                 lambda: self.cluster_objects(self.lab) ^ self.objects, LEAK_SECONDS)
        converge_each("nothing is leaked", self.lab.hosts, self.leaks, LEAK_SECONDS)
