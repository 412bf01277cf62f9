#!/usr/bin/env python3
"""Requests from outside the cluster, each a new connection, through all hosts in turn by both
families, while their service is scaled and updated, a node drained, and daemons killed.

    python3 tests/cluster/stress/load.py --rate 500 --seed 1

None of them may fail. Then a node is cut off, as by a loss of its power: requests through the other
hosts may fail for as long as these take to miss it, and are not sent there after that.
"""
import argparse
import json
import random
import re
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

import search_path  # noqa: F401
from containers import Containerd, missing
from lab import SKIPPED, Lab, wait_until
from web import IMAGE, TARGET, Outside, Visitors, import_image

PORT = 8080
SERVICE = "shop"
SETTLED = 120       # seconds until an act is done, on a busy machine
AWAY = 5.0          # seconds that a lost leader's daemon is away at least
AFTERWARDS = 1.0    # seconds that an event goes on once it is done
REPEATED = 0.9      # seconds: the kernel asks again after one
WINDOW = 5.0        # seconds in which hosts miss one that is cut off, on a busy machine
SHOWN = 8           # of those that failed in an event, the last ones
QUIET_AFTER = 5.0   # seconds beyond that in which nothing may fail


def say(text):
    print(f"{time.strftime('%H:%M:%S')} {text}", flush=True)


class Load:
    def __init__(self, lab, hosts, managers, rate, seed):
        self.lab, self.rate, self.managers = lab, rate, managers
        self.hosts = [f"h{i}" for i in range(1, hosts + 1)]
        self.random = random.Random(seed)
        self.events = []  # name, begin, end
        self.dead = None  # host whose daemon does not run
        self.cut_off = (None, 0.0, 0.0)  # host, when it was, when it came back
        self.misled = []  # hosts that led to its tasks after the window

    def shoal(self, *arguments, check=True):
        host = next(host for host in self.hosts[:self.managers] if host != self.dead)
        return self.lab.on(host, "shoal", *arguments, check=check, timeout=SETTLED)

    def set_up(self, replicas):
        self.lab.up(len(self.hosts), self.managers)
        with tempfile.TemporaryDirectory() as files:
            import_image(self.lab, self.hosts, files)
        # Without a health check a task is asked as soon as its process runs, ready or not.
        self.shoal("service", "create", "--name", SERVICE, "--replicas", replicas,
                   "--health-cmd", f"netstat -ltn | grep -q ':{TARGET} '", "--health-interval",
                   "2s", "--update-monitor", "500ms", "-p", f"{PORT}:{TARGET}", IMAGE, "serve",
                   TARGET)
        outside = Outside(self.lab, self.hosts)
        wait_until(lambda: all(request.outcome == "ok" for request in outside.ask(
            PORT, 2 * len(self.hosts), 100)), "every host answers")
        return outside

    # --- what happens ---

    def scale(self, replicas):
        self.shoal("service", "scale", f"{SERVICE}={replicas}")

    def update(self, order, parallelism):
        self.shoal("service", "update", "--update-order", order, "--update-parallelism",
                   parallelism, "--env-add", f"N={self.random.random()}", SERVICE)

    def tasks_of(self, host):
        return self.shoal("node", "ps", "--filter", "desired-state=running", "-q", host).stdout

    def drain(self, host):
        self.shoal("node", "update", "--availability", "drain", host)
        wait_until(lambda: not self.tasks_of(host) and not self.lab.shoal(host, "ps", "-q").stdout,
                   f"{host} is drained", deadline=SETTLED)
        self.shoal("node", "update", "--availability", "active", host)

    def kill(self, host):
        self.dead = host
        self.lab("kill", host)
        time.sleep(self.random.uniform(0.1, 2.0))
        self.lab("start", host)
        self.dead = None
        self.all_ready()

    def all_ready(self):
        wait_until(lambda: self.shoal("node", "ls", "--format", "{{.Status}}").stdout.split() ==
                   ["Ready"] * len(self.hosts), "all nodes are ready", deadline=SETTLED)

    def leader(self):
        rows = self.shoal("node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}").stdout
        return next(row.split()[0] for row in rows.splitlines() if row.endswith("Leader"))

    def lose_leader(self):
        """An update is under way when it dies, and goes on without it."""
        lost = self.leader()
        self.shoal("service", "update", "-d", "--env-add", f"N={self.random.random()}", SERVICE)
        time.sleep(self.random.uniform(0.0, 1.0))
        self.dead = lost
        self.lab("kill", lost)
        wait_until(lambda: self.leader() != lost, "another one leads", deadline=SETTLED)
        time.sleep(AWAY)
        self.lab("start", lost)
        self.dead = None
        self.all_ready()
        self.update("start-first", 3)

    def last_with_tasks(self):
        return next(host for host in reversed(self.hosts) if self.tasks_of(host))

    def led_to(self, host):
        """The addresses that the host's published ports lead to."""
        listed = self.lab.on(host, "nft", "-j", "list", "table", "inet", "shoal-ingress").stdout
        return {to["concat"][0] for item in json.loads(listed)["nftables"]
                if item.get("map", {}).get("name") in ("lot4", "lot6")
                for _, to in item["map"].get("elem", [])}

    def lose_power(self, host):
        names = self.lab.shoal(host, "ps", "--format", "{{.Names}}").stdout.split()
        endpoints = json.loads(self.shoal("endpoint", "ls", "ingress", "--json").stdout)
        lost = {address for row in endpoints if row["Name"] in names
                for address in re.findall(r"([\w.:]+)/", row["Addresses"])}
        others = [other for other in self.hosts if other != host]
        wait_until(lambda: all(lost & self.led_to(other) for other in others),
                   f"all lead to tasks of {host}")
        begun = time.monotonic()
        self.lab("cut", host)
        time.sleep(WINDOW)
        self.misled = [other for other in others if lost & self.led_to(other)]
        time.sleep(QUIET_AFTER)
        wait_until(lambda: not self.tasks_of(host), "its tasks are elsewhere", deadline=SETTLED)
        self.lab("heal")
        self.cut_off = (host, begun, time.monotonic())

    def event(self, name, act, *arguments):
        say(name)
        begun = time.monotonic()
        act(*arguments)
        time.sleep(AFTERWARDS)
        self.events.append((name, begun, time.monotonic()))

    # --- what came of it ---

    def report(self, requests):
        """Prints a line for each event; returns what should not have been."""
        print(f"{'event':34}{'requests':>9}{'failed':>8}{'slowest':>9}")
        host, cut, back = self.cut_off
        wrong = [f"{other} led to tasks of {host} after {WINDOW} s" for other in self.misled]
        for name, begin, end in self.events:
            during = [one for one in requests if begin <= one.at < end]
            if begin < back and cut < end:
                # Who asks the host that is lost gets no answer, whatever the others do.
                during = [one for one in during if one.host != host]
            failed = [one for one in during if one.outcome != "ok"]
            slowest = max((one.took for one in during), default=0)
            print(f"{name:34}{len(during):9}{len(failed):8}{slowest:8.2f}s")
            for one in sorted(failed)[-SHOWN:]:
                print(f"    {one.at - begin:6.2f} s after its begin, through {one.host}: "
                      f"{one.outcome} after {one.took:.2f} s")
            if begin <= cut < end:
                held_up = [one.at - cut for one in during if one.at > cut and one.took > REPEATED]
                print(f"    {len(held_up)} met a lost task at first, the last of them "
                      f"{max(held_up, default=0):.2f} s after the cut")
                failed = [one for one in during if one.at > cut + WINDOW and
                          (one.outcome != "ok" or one.took > REPEATED)]
            if failed or not during:
                wrong.append(f"{name}: {len(failed)} of {len(during)} failed, "
                             f"{dict(Counter(one.outcome for one in failed))}")
        return wrong

    def keep(self, directory, requests):
        """All of it, for who looks for a reason: what was asked by wall clock, as the logs are."""
        directory.mkdir(exist_ok=True)
        ahead = time.time() - time.monotonic()
        with open(directory / "requests", "w", encoding="ascii") as out:
            for one in sorted(requests):
                print(json.dumps([round(one.at + ahead, 3), *one[1:]]), file=out)
        for host in self.hosts:
            (directory / f"{host}.log").write_text(self.lab.log(host, 0))

    def whole(self, outside):
        """Everything, one after the other."""
        with Visitors(outside, PORT, self.rate) as visitors:
            self.event("nothing", time.sleep, 5)
            self.event("scale 1 -> 20", self.scale, 20)
            self.event("scale 20 -> 3", self.scale, 3)
            self.event("update, stop first", self.update, "stop-first", 1)
            self.event("update, start first", self.update, "start-first", 2)
            self.event("update, stop first, two at once", self.update, "stop-first", 2)
            self.event("scale 3 -> 6", self.scale, 6)
            self.event(f"drain of {self.hosts[-1]}", self.drain, self.hosts[-1])
            for host in self.hosts:
                self.event(f"kill -9 of {host}'s shoald", self.kill, host)
            self.event("loss of the leader", self.lose_leader)
            lost = self.last_with_tasks()
            self.event(f"loss of {lost}", self.lose_power, lost)
            self.event(f"return of {lost}", self.all_ready)
        return visitors.requests

    def brief(self, outside):
        """Each kind of event once."""
        with Visitors(outside, PORT, self.rate) as visitors:
            self.event("scale 3 -> 6", self.scale, 6)
            self.event("scale 6 -> 3", self.scale, 3)
            self.event("update", self.update, "stop-first", 1)
            self.event("drain of h2", self.drain, "h2")
            self.event("loss of the leader", self.lose_leader)
            lost = self.last_with_tasks()
            self.event(f"loss of {lost}", self.lose_power, lost)
        return visitors.requests


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rate", type=int, default=500, help="requests a second")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--keep", type=Path, help="directory for all requests and logs")
    parser.add_argument("--brief", action="store_true", help="three hosts, each event once")
    arguments = parser.parse_args()
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    containerd = Containerd()
    lab = Lab(clear=True)
    lab.environment["SHOAL_LAB_CONTAINERD"] = str(containerd.socket)
    load = Load(lab, 3 if arguments.brief else 5, 3, arguments.rate, arguments.seed)
    try:
        outside = load.set_up(3 if arguments.brief else 1)
        requests = load.brief(outside) if arguments.brief else load.whole(outside)
        if arguments.keep:
            load.keep(arguments.keep, requests)
        wrong = load.report(requests)
        if wrong:
            for host in load.hosts:
                print(f"--- {host}\n{lab.log(host, 60)}", file=sys.stderr)
            sys.exit("\n".join(wrong))
    finally:
        lab.down()
        containerd.stop()


if __name__ == "__main__":
    main()
