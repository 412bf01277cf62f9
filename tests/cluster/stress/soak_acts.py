#!/usr/bin/env python3
"""Runs on a host: endpoints attached, published, connected and detached at random, while somebody
kills the daemon (soak.py).

  soak_acts.py SEED SECONDS ACTORS NETWORK...    a NETWORK that ends with "+" publishes ports

Each actor has namespaces, ports and a network of its own, and does one thing after another. What is
answered must hold: done (0), nothing done (9), or either (10: no answer). Prints one JSON object:
{"counts": {"attach 0": n, ...}, "violations": [sentence, ...], "states": [[space, network, state],
...]} with states "on", "off", "unknown".
"""
import json
import random
import subprocess
import sys
import threading
import time
from pathlib import Path

SPACES = 4           # namespaces of an actor
FIRST_PORT = 20000   # of the host; an actor has PORTS, each endpoint of it SPAN of them
PORTS, SPAN = 100, 5
PATIENCE = 60        # seconds for what must happen by itself
DONE, NOT_FOUND, UNAVAILABLE, NO_ANSWER = 0, 3, 9, 10
ON, OFF, UNKNOWN = "on", "off", "unknown"
TRAFFIC = Path(__file__).resolve().parents[1] / "programs/traffic.py"


def run(*command):
    return subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=2 * PATIENCE, check=False)


def make_space(name):
    run("ip", "netns", "add", name)
    run("ip", "-n", name, "link", "set", "lo", "up")


class Actor(threading.Thread):
    def __init__(self, number, seed, seconds, networks):
        super().__init__()
        self.random = random.Random(f"{seed}/{number}")
        self.end = time.monotonic() + seconds
        self.own = f"own{number}"  # a network that comes and goes
        self.own_state = OFF
        self.publishes = {name.rstrip("+"): name.endswith("+") for name in networks}
        self.publishes[self.own] = True
        self.spaces = [f"a{number}w{i}" for i in range(SPACES)]
        self.states = {}           # (space, network) -> state
        self.ports = {}            # (space, network) -> the first of its ports
        for space in self.spaces:
            make_space(space)
            for network in self.publishes:
                self.ports[space, network] = FIRST_PORT + PORTS * number + SPAN * len(self.ports)
                self.states[space, network] = OFF
        self.counts, self.violations = {}, []

    def run(self):
        while time.monotonic() < self.end:
            try:
                self.act()
            except Exception as error:  # pylint: disable=broad-except
                self.complain(f"{type(error).__name__}: {error}")

    def count(self, what):
        self.counts[what] = self.counts.get(what, 0) + 1

    def complain(self, text):
        self.violations.append(f"{time.strftime('%H:%M:%S')} {text}")

    def shoal(self, *arguments, state=OFF, then=OFF, allowed=(DONE,)):
        """The state after a command that makes `then` of `state`."""
        done = run("shoal", "--timeout", 20, *arguments)
        self.count(f"{arguments[0]} {done.returncode}" if arguments[0] != "network"
                   else f"{arguments[1]} {done.returncode}")
        if done.returncode == NO_ANSWER:
            return UNKNOWN
        if done.returncode == UNAVAILABLE:
            time.sleep(0.05)  # the daemon is away: not as fast as the processor allows
            return state
        if done.returncode not in allowed:
            self.complain(f"{' '.join(arguments)}: exit {done.returncode}: {done.stderr.strip()}")
            return UNKNOWN
        return then

    def act(self):
        draw = self.random.random()
        pair = self.random.choice(list(self.states))
        if draw < 0.03:
            self.vanish(pair[0])
        elif draw < 0.06 or pair[1] == self.own and self.own_state == UNKNOWN:
            self.remove_own()
        elif pair[1] == self.own and self.own_state == OFF:
            self.create_own()
        elif self.states[pair] == OFF:
            self.attach(*pair)
        elif self.states[pair] == ON and draw < 0.4:
            self.reach(*pair)
        else:
            self.detach(*pair)

    def attach(self, space, network):
        flags = ["--alias", "www"] if self.random.random() < 0.5 else []
        there = any(state == ON for (name, _), state in self.states.items() if name == space)
        if there and self.random.random() < 0.4:
            command = ["network", "connect", *flags, network, space]
        else:
            if self.publishes[network]:
                flags += self.some_ports(self.ports[space, network])
            command = ["attach", network, "--netns", f"/run/netns/{space}", "--name", space, *flags]
        self.states[space, network] = self.shoal(*command, then=ON)

    def some_ports(self, first):
        return self.random.choice([
            [], ["-p", f"{first}:80"], ["-p", f"127.0.0.1:{first}:80"], ["-p", "80"],
            ["-p", f"{first}-{first + 4}:{first}-{first + 4}"], ["-p", f"0.0.0.0:{first}:7/udp"],
            ["-p", f"{first}:80", "-p", f"{first}:7/udp", "-p", f"{first + 1}-{first + 3}:81-83"]])

    def detach(self, space, network):
        state = self.states[space, network]
        verb = self.random.choice([["detach"], ["network", "disconnect"]])
        self.states[space, network] = self.shoal(
            *verb, network, space, state=state, allowed=(DONE, *[NOT_FOUND] * (state == UNKNOWN)))

    def reach(self, space, network):
        """Endpoints of one network reach each other, whatever becomes of the daemon."""
        others = [other for other in self.spaces
                  if other != space and self.states[other, network] == ON]
        shown = run("shoal", "endpoint", "inspect", "--network", network, *others[:1])
        if not others or shown.returncode in (UNAVAILABLE, NO_ANSWER):
            return
        for address in json.loads(shown.stdout)[0]["Addresses"]:
            probed = run("nsenter", f"--net=/run/netns/{space}", sys.executable, "-B", TRAFFIC,
                         "probe", address.split("/")[0], 9, 20)
            result = json.loads(probed.stdout)["result"]
            self.count(f"reach {result}")
            if result != "refused":
                self.complain(f"{space} does not reach {others[0]} of {network}, {address}")

    def vanish(self, space):
        """A namespace that is removed takes its endpoints along."""
        run("ip", "netns", "del", space)
        self.count("vanish")
        left = [network for (name, network), state in self.states.items()
                if name == space and state != OFF]
        end = time.monotonic() + PATIENCE
        while left:
            shown = run("shoal", "endpoint", "inspect", "--network", left[0], space)
            if shown.returncode == NOT_FOUND:
                self.states[space, left.pop(0)] = OFF
            elif time.monotonic() > end:
                self.complain(f"{space} is gone for {PATIENCE} s, and still on {left.pop(0)}")
            else:
                time.sleep(0.1)
        make_space(space)

    def create_own(self):
        flags = self.random.choice([[], ["--ipv6"], ["--internal"]])
        self.publishes[self.own] = "--internal" not in flags
        self.own_state = self.shoal("network", "create", "-d", "bridge", *flags, self.own, then=ON)

    def remove_own(self):
        for space in self.spaces:
            if self.states[space, self.own] != OFF:
                return self.detach(space, self.own)
        if self.own_state != OFF:
            self.own_state = self.shoal(
                "network", "rm", self.own, state=self.own_state,
                allowed=(DONE, *[NOT_FOUND] * (self.own_state == UNKNOWN)))
        return None


def main():
    seed, seconds, actors, networks = sys.argv[1], *map(int, sys.argv[2:4]), sys.argv[4:]
    playing = [Actor(number, seed, seconds, networks) for number in range(actors)]
    for actor in playing:
        actor.start()
    report = {"counts": {}, "violations": [], "states": []}
    for actor in playing:
        actor.join()
        for what, count in actor.counts.items():
            report["counts"][what] = report["counts"].get(what, 0) + count
        report["violations"] += actor.violations
        report["states"] += [[*pair, state] for pair, state in actor.states.items()]
    print(json.dumps(report))


if __name__ == "__main__":
    main()
