#!/usr/bin/env python3
"""Services on five hosts, three of them managers, while daemons are killed, hosts cut off and
drained, and services scaled and updated at random. Hosts also change their addresses, MTUs, clocks
and firewall rules. Daemons are paused or get a CPU quota, and their disks and containerd hang.

    python3 tests/cluster/stress/chaos.py --seconds 900 --seed 1

At the end, when all is well again: every service has exactly its replicas, every host the
containers of its tasks and no other, every address one owner, every VIP and published port
leads to the tasks that run, requests are answered, and no node has a warning; and once the
services are removed nothing of them is left.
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
from clocks import Clocks
from containers import Containerd, missing
from hang_faults import HangFaults
from host_faults import HostFaults
from kernel import overlays, same
from lab import SKIPPED, SOURCE, Lab, run, wait_until

HOSTS = ["h1", "h2", "h3", "h4", "h5"]
MANAGERS = 3
SERVICES = {"web": 6, "api": 4, "db": 1}
MOST_REPLICAS = 12
PAUSE = (0.2, 3.0)     # seconds from one act to the next
HANG = (5, 40)         # seconds for which containerd hangs
SETTLED = 180          # seconds until all is as wanted, on a busy machine
NETWORK = "shop"
PARTS = {"web": "frontend", "api": "api", "db": "db"}  # of deploy/shop
WEB_PORT = 8080


def say(text):
    print(f"{time.strftime('%H:%M:%S')} {text}", flush=True)


class Chaos:
    def __init__(self, lab, clocks, hangs, seconds, seed):
        self.lab, self.clocks, self.hangs, self.seconds = lab, clocks, hangs, seconds
        self.faults = None
        self.random = random.Random(seed)
        self.replicas = dict(SERVICES)
        self.unsure = set()  # The last request to scale these failed, but may have taken effect.
        self.away = {}     # host: what was done to it
        self.drained = set()
        self.acts = Counter()
        self.bare = []     # what the hosts held before there were services

    def manager(self):
        return next(host for host in HOSTS[:MANAGERS] if host not in self.away)

    def shoal(self, *arguments, check=True):
        """On a manager that answers; a change may have to wait for a leader."""
        return self.lab.shoal(self.manager(), *arguments, check=check)

    def set_up(self):
        self.lab.up(len(HOSTS), MANAGERS)
        self.faults = HostFaults(self.lab, self.clocks, self.random)
        with tempfile.TemporaryDirectory() as files:
            image = Path(files) / "shop.tar"
            run(SOURCE / "deploy/shop/image", image)
            for host in HOSTS:
                self.lab.shoal(host, "import", "-c", 'ENTRYPOINT ["/shop/run"]', image, "shop")
        self.bare = [self.held(host) for host in HOSTS]
        self.shoal("network", "create", "-d", "overlay", NETWORK)
        for name, replicas in SERVICES.items():
            self.shoal("service", "create", "-d", "--name", name, "--network", NETWORK,
                       "--replicas", replicas, "--restart-delay", "1s", "--update-monitor", "1s",
                       "--update-failure-action", "continue",
                       "-p", f"{WEB_PORT}:80" if name == "web" else "80", "shop", PARTS[name])
        self.settle()

    # --- what happens; a manager is touched only while the others are there ---

    def may_go(self, host):
        managers = HOSTS[:MANAGERS]
        return host not in self.away and len(self.away) < 2 and (
            host not in managers or not any(other in self.away for other in managers))

    def kill(self, host):
        if self.may_go(host):
            self.lab("kill", host)
            self.away[host] = "kill"

    def cut(self, host):
        if self.may_go(host):
            self.lab("cut", host)
            self.away[host] = "cut"

    def disturb(self, host, how, fault):
        if self.may_go(host):
            fault(host)
            self.away[host] = how

    def move(self, host):
        self.disturb(host, "move", self.faults.move)

    def narrow(self, host):
        self.disturb(host, "narrow", self.faults.narrow)

    def skew_clock(self, host):
        self.disturb(host, "clock", self.faults.skew_clock)

    def add_firewall(self, host):
        self.disturb(host, "firewall", self.faults.add_firewall)

    def pause(self, host):
        self.disturb(host, "pause", self.hangs.pause)

    def starve(self, host):
        self.disturb(host, "quota", self.hangs.starve)

    def stall_disk(self, host):
        self.disturb(host, "disk", self.hangs.stall_disk)

    def hang_containerd(self, _):
        say("containerd hangs")
        self.hangs.hang_containerd(self.random.uniform(*HANG))

    def bring_back(self, host):
        how = self.away.pop(host, None)
        if how:
            say(f"{host} is back from: {how}")
        if how == "move":
            self.faults.wait_until_followed(host, self.manager())
        elif how == "narrow":
            self.faults.widen(host)
        elif how == "clock":
            self.faults.correct_clock(host)
        elif how == "firewall":
            self.faults.remove_firewall(host)
        elif how in ("pause", "quota", "disk"):
            self.hangs.end(host)
        elif how == "kill":
            self.lab("start", host)
        elif how == "cut":
            self.lab("heal")
            for other in [name for name, what in self.away.items() if what == "cut"]:
                self.lab("cut", other)

    def drain(self, host):
        if len(self.drained) < 2:
            self.shoal("node", "update", "--availability", "drain", host, check=False)
            self.drained.add(host)

    def activate(self, host):
        self.shoal("node", "update", "--availability", "active", host, check=False)
        self.drained.discard(host)

    def scale(self, _):
        name = self.random.choice(("web", "api"))
        wanted = self.random.randint(0, MOST_REPLICAS)
        if self.shoal("service", "scale", "-d", f"{name}={wanted}", check=False).returncode == 0:
            self.replicas[name] = wanted
            self.unsure.discard(name)
        else:
            self.unsure.add(name)

    def update(self, _):
        name = self.random.choice(tuple(SERVICES))
        order = self.random.choice(("start-first", "stop-first"))
        self.shoal("service", "update", "-d", "--update-order", order, "--update-parallelism",
                   self.random.randint(0, 3), "--env-add", f"N={self.random.random()}", name,
                   check=False)

    def do(self, deed, host):
        self.acts[deed.__name__] += 1
        away = dict(self.away)
        deed(host)
        if host in self.away and host not in away:
            say(f"{host}: {self.away[host]}")
        time.sleep(self.random.uniform(*PAUSE))

    def each_once(self):
        """Whatever the seed, and however short the run."""
        killed, drained = self.random.sample(HOSTS[:MANAGERS], 2)
        cut = self.random.choice(HOSTS[MANAGERS:])
        for deed, host in ((self.kill, killed), (self.cut, cut), (self.update, None),
                           (self.drain, drained), (self.scale, None), (self.bring_back, killed),
                           (self.activate, drained)):
            self.do(deed, host)
        self.bring_back(cut)
        for deed in (self.move, self.narrow, self.skew_clock, self.add_firewall, self.pause,
                     self.starve, self.stall_disk):
            host = self.random.choice(HOSTS)
            self.do(deed, host)
            self.bring_back(host)
        self.do(self.hang_containerd, None)
        self.do(self.update, None)

    def act(self):
        deeds = (self.kill, self.cut, self.move, self.narrow, self.skew_clock, self.add_firewall,
                 self.pause, self.starve, self.stall_disk, *[self.bring_back] * 12, self.drain,
                 self.activate, self.activate, *[self.scale, self.update] * 3)
        # A hang of containerd lasts for many acts, and stops all work on containers.
        deed = self.hang_containerd if self.random.random() < 0.015 else self.random.choice(deeds)
        self.do(deed, self.random.choice(HOSTS))

    # --- what is, and what should be ---

    def tasks(self):
        """Of all services: name, node."""
        out = []
        for name in SERVICES:
            rows = self.shoal("service", "ps", name, "--no-trunc", "--filter",
                              "desired-state=running", "--format",
                              "{{.CurrentState}}|{{.Name}}.{{.ID}}|{{.Node}}").stdout
            out += [row.split("|")[1:] for row in rows.splitlines() if row.startswith("Running")]
        return out

    def problem(self):
        """The first thing that is not as it should be, or None."""
        tasks = self.tasks()
        count = Counter(name.split(".")[0] for name, _ in tasks)
        wanted = {name: replicas for name, replicas in self.replicas.items() if replicas}
        if dict(count) != wanted:
            return f"{dict(count)} run, not {wanted}"
        for host in HOSTS:
            there = sorted(self.lab.shoal(host, "ps", "--format", "{{.Names}}").stdout.split())
            should = sorted(name for name, node in tasks if node == host)
            if there != should:
                return f"{host} runs {there}, not {should}"
        endpoints = self.lab.json(HOSTS[0], "endpoint", "ls", NETWORK, "--json")
        addresses = {row["Name"]: row["Addresses"].split("/")[0] for row in endpoints}
        if len(set(addresses.values())) != len(endpoints):
            return f"an address has two owners: {addresses}"
        if sorted(addresses) != sorted([name for name, _ in tasks] + list(SERVICES)):
            return f"endpoints are {sorted(addresses)}"
        for name, host in tasks:
            led = self.led(host, name)
            for service in SERVICES:
                backends = {addresses[task] for task, _ in tasks if task.startswith(f"{service}.")}
                if led.get(addresses[service], set()) != backends:
                    return f"{name} on {host} is led to {led} by {service}, not to {backends}"
        return self.problem_of_ports(dict(tasks)) or self.problem_of_health()

    def problem_of_health(self):
        for host, client in zip(HOSTS, HOSTS[1:] + HOSTS[:1]):
            warnings = self.lab.json(host, "status", "--json")["Warnings"]
            if warnings:
                return f"{host} warns: {warnings}"
            if self.replicas["web"] and self.replicas["api"]:
                page = self.lab.on(client, "curl", "-sSf", "--noproxy", "*", "-m", 10,
                                   f"http://{self.faults.addresses[host]}:{WEB_PORT}/").stdout
                if "Orders so far" not in page:
                    return f"{host} answers {page!r}"
        return None

    def problem_of_ports(self, tasks):
        endpoints = self.lab.json(HOSTS[0], "endpoint", "ls", "ingress", "--json")
        names = sorted(row["Name"] for row in endpoints if not row["Name"].startswith("ingress-"))
        if names != sorted([*tasks, *SERVICES]):
            return f"on the ingress network are {names}"
        backends = sorted(address for row in endpoints if row["Name"] in tasks
                          for address in re.findall(r"([\w.:]+)/", row["Addresses"]))
        for host in HOSTS:
            listed = self.lab.on(host, "nft", "-j", "list", "table", "inet", "shoal-ingress").stdout
            led = sorted(to["concat"][0] for item in json.loads(listed)["nftables"]
                         if item.get("map", {}).get("name") in ("lot4", "lot6")
                         for _, to in item["map"].get("elem", []))
            if led != backends:
                return f"ports of {host} lead to {led}, not to {backends}"
        return None

    def led(self, host, container):
        """In the container's namespace: each VIP with the addresses that it leads to."""
        pid = self.lab.json(host, "inspect", container)[0]["State"]["Pid"]
        listed = run("nsenter", f"--net=/proc/{pid}/ns/net", "nft", "-j", "list", "map", "inet",
                     "shoal-vip", "backend4").stdout
        out = {}
        for item in json.loads(listed)["nftables"]:
            for key, address in item.get("map", {}).get("elem", []):
                out.setdefault(key["concat"][0], set()).add(address)
        return out

    def held(self, host):
        """Links, namespaces and elements of nftables."""
        links = json.loads(self.lab.on(host, "ip", "-j", "link").stdout)
        rules = json.loads(self.lab.on(host, "nft", "-j", "list", "ruleset").stdout)["nftables"]
        elements = [f"{of['table']} {of['name']} {element}" for item in rules
                    for of in item.values() for element in of.get("elem", [])]
        return {f"links of {host}": sorted(link["ifname"] for link in links),
                f"namespaces of {host}": overlays(self.lab, host),
                f"elements of {host}": sorted(elements)}

    def settle(self):
        last = []

        def well():
            last[:] = [self.problem()]
            return last == [None]
        try:
            wait_until(well, "all is as it should be", deadline=SETTLED)
        except AssertionError as late:
            raise AssertionError(last[0] if last and last[0] else str(late)) from None

    def run(self):
        self.set_up()
        say(f"{self.seconds} s of it")
        end = time.monotonic() + self.seconds
        self.each_once()
        while time.monotonic() < end:
            self.act()
        say("enough: " + ", ".join(f"{name} {count}" for name, count in self.acts.items()))
        for host in list(self.away):
            self.bring_back(host)
        self.hangs.end_all()
        for name in sorted(self.unsure):
            wait_until(lambda name=name: self.shoal("service", "scale", "-d",
                                                    f"{name}={self.replicas[name]}"),
                       "a change is accepted", deadline=SETTLED)
        for host in HOSTS:
            self.activate(host)
        begun = time.monotonic()
        self.settle()
        say(f"all is as it should be after {time.monotonic() - begun:.0f} s")
        # The hosts then hold what they held at first, unless an address that was used is leaked.
        self.faults.restore_addresses(self.manager())
        self.shoal("service", "rm", *SERVICES)
        wait_until(lambda: all(self.lab.shoal(host, "ps", "-aq").stdout == "" for host in HOSTS),
                   "no container is left", deadline=SETTLED)
        wait_until(lambda: self.shoal("network", "rm", NETWORK, check=False).returncode == 0,
                   "no address is left", deadline=SETTLED)
        wait_until(lambda: same(self.bare, [self.held(host) for host in HOSTS]),
                   "nothing is left in the kernel", deadline=SETTLED)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=int, default=900)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    if missing():
        print("SKIPPED: not installed:", *missing(), file=sys.stderr)
        sys.exit(SKIPPED)
    containerd = Containerd()
    lab = Lab(clear=True)
    lab.environment["SHOAL_LAB_CONTAINERD"] = str(containerd.socket)
    clocks = Clocks(lab, HOSTS)
    hangs = HangFaults(lab, containerd, random.Random(arguments.seed))
    try:
        Chaos(lab, clocks, hangs, arguments.seconds, arguments.seed).run()
    except AssertionError:
        for host in HOSTS:
            print(f"--- {host}\n{lab.log(host, 60)}", file=sys.stderr)
        raise
    finally:
        hangs.close()
        lab.down()
        containerd.stop()
        clocks.close()


if __name__ == "__main__":
    main()
