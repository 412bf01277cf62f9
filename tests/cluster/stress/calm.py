#!/usr/bin/env python3
"""A healthy cluster must raise no warning while its services are scaled, updated and replaced.

    python3 tests/cluster/stress/calm.py --seconds 900 --seed 1

Four witnesses must stay silent: each node's `status` and log, the events, and `shoal doctor`.
"""
import argparse
import collections
import concurrent.futures
import itertools
import json
import random
import sys
import threading
import time
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from lab import wait_until

NETWORKS = {"clear": ("--opt", "encrypted=false"), "secret": (), "dual": ("--ipv6",)}
DOCTOR_SECONDS = 20


class Calm(ContainerdTest):
    HOSTS = 5
    MANAGERS = 3
    seconds = 900
    seed = 1

    def shoal(self, *arguments):
        return self.lab.shoal(self.random.choice(self.hosts[:self.MANAGERS]), *arguments)

    def create(self, name, network, *flags):
        self.shoal("service", "create", "--name", name, "--network", network, "--replicas", 2,
                   "--stop-grace-period", "0s", "--update-monitor", "1s", *flags,
                   "busybox", "httpd", "-f", "-p", "80")

    def scale(self):
        """Small counts make nodes join and leave the network all the time."""
        name = self.random.choice(list(NETWORKS))
        self.shoal("service", "scale", f"{name}={self.random.choice((0, 1, 2, 3, 5, 8))}")

    def update(self):
        self.shoal("service", "update", "--env-add", f"ROUND={next(self.rounds)}",
                   "--update-order", self.random.choice(("stop-first", "start-first")),
                   "--update-parallelism", 2, self.random.choice(list(NETWORKS)))

    def replace(self):
        name = f"brief{next(self.rounds)}"
        self.shoal("network", "create", "-d", "overlay",
                   *self.random.choice(list(NETWORKS.values())), name)
        self.create(name, name, "--publish", "80")
        self.shoal("service", "rm", name)
        self.shoal("network", "rm", name)

    def run_container(self):
        self.lab.shoal(self.random.choice(self.hosts), "run", "--rm", "--network",
                       self.random.choice(list(NETWORKS)), "busybox", "sleep", "1")

    def watch_events(self, done):
        with self.lab.start("h1", "shoal", "events", "--filter", "event=warning_raised") as events:
            done.wait()
            self.assertIsNone(events.poll(), "the stream of events has ended early")
            events.terminate()
            return events.stdout.readlines()

    def watch_status(self, done):
        seen = []
        while not done.wait(1):
            for host in self.hosts:
                seen += [(host, each) for each in self.lab.json(host, "status", "--json")["Health"]]
        return seen

    def watch_doctor(self, done):
        seen = []
        while not done.wait(DOCTOR_SECONDS):
            report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
            seen += [each for each in report["Findings"] if each["Severity"] != "note"]
        return seen

    def test_no_warning(self):
        self.random, self.rounds = random.Random(self.seed), itertools.count()
        root_file_system(self.files / "busybox.tar")
        for host in self.hosts:
            self.lab.shoal(host, "import", self.files / "busybox.tar", "busybox")
        wait_until(lambda: not any(self.lab.json(host, "status", "--json")["Health"]
                                   for host in self.hosts), "the new managers have a leader")
        logs = {host: self.enterContext(Path(self.lab.env(host)["LOG"]).open())
                for host in self.hosts}
        for log in logs.values():
            log.read()
        done, actions = threading.Event(), collections.Counter()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            watchers = [pool.submit(each, done)
                        for each in (self.watch_status, self.watch_events, self.watch_doctor)]
            try:
                for name, flags in NETWORKS.items():
                    self.shoal("network", "create", "-d", "overlay", "--attachable", *flags, name)
                    self.create(name, name, *(["--publish", "8080:80"] if name == "clear" else []))
                end = time.monotonic() + self.seconds
                while time.monotonic() < end:
                    action = self.random.choice((self.scale, self.scale, self.update, self.replace,
                                                 self.run_container))
                    action()
                    actions[action.__name__] += 1
            finally:
                done.set()
        print(f"{dict(actions)} in {self.seconds} s", file=sys.stderr)
        logged = [f"{host}: {line}" for host, log in logs.items() for line in log
                  if line.split()[1:2] in (["warning"], ["error"])]
        seen = [*(each for watcher in watchers for each in watcher.result()), *logged]
        self.assertFalse(seen, "\n" + "\n".join(str(each).strip() for each in seen))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=Calm.seconds)
    parser.add_argument("--seed", type=int, default=Calm.seed)
    options = parser.parse_args()
    Calm.seconds, Calm.seed = options.seconds, options.seed
    del sys.argv[1:]
    main()
