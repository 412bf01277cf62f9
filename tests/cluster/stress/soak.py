#!/usr/bin/env python3
"""The daemon is killed and started again at random moments while endpoints are attached, published,
connected and detached at random (soak_acts.py), on a host with things of others (others.py).

    python3 tests/cluster/stress/soak.py --seconds 600 --seed 1

All the while: what was answered holds, endpoints reach each other, and connections that were there
before the first kill go on. At the end: what is listed is in the kernel and nothing else is, the
same is made anew where it was wiped, names and published ports answer; and once all is detached the
host is as it was before, what others have to the byte.
"""
import argparse
import json
import os
import random
import re
import signal
import sys
import time

import search_path  # noqa: F401
from kernel import overlays
from lab import CLEAR_CLUSTER, SKIPPED, SOURCE, Lab, Refused, wait_until
from others import alike, belongings, plant, whole_host
from soak_acts import FIRST_PORT, OFF, ON, PORTS
from workload import TRAFFIC, finish

HOST = "h1"
ACTORS = 3
NETWORKS = {  # name: how it is made
    "front": ("-d", "bridge", "--ipv6"),
    "back": ("-d", "bridge", "-o", "com.docker.network.bridge.enable_icc=true"),
    "vault": ("-d", "bridge", "--internal", "--ipv6"),
    "shop": ("-d", "overlay", "--attachable", "--ipv6"),
}
PUBLISHING = ("front", "back")
STEADY = ("rock", "roller")        # endpoints that stay
STEADY_PORT = 19000
UP, DOWN = (0.1, 3.0), (0.0, 1.0)  # seconds that the daemon lives, and is dead
KILLED = 0.75                      # of its ends; the others are by SIGTERM
SETTLED = 120                      # seconds until all is said and done, on a busy machine

# Prints each of the ports given that somebody holds.
HELD = """
import socket, sys
for port in range(int(sys.argv[1]), int(sys.argv[2])):
    for family, address in ((socket.AF_INET, "0.0.0.0"), (socket.AF_INET6, "::")):
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            with socket.socket(family, kind) as one:
                if family == socket.AF_INET6:
                    one.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
                try:
                    one.bind((address, port))
                except OSError as error:
                    print(port, address, kind.name, error)
"""

# Of each namespace: links, addresses, routes and rules.
PICTURE = """
for place in "$@"; do
  echo "# $place"
  nsenter --net="$place" sh -c 'ip -o link; ip -o -4 addr; ip -o -6 addr show scope global
    ip -4 route; ip -6 route; nft -s list ruleset'
done
"""
MADE_ANEW = (                          # what is another when it is made again, and what is shown
    (r"^\d+: ", ""),                   # indices
    (r"@\w+", ""),
    (r" link-netns(id)? \S+", ""),
    (r"link/ether \S+", ""),           # endpoints' own are looked at by check_kernel
    (r"^fe80::.*\n", ""),              # a bridge that nobody is on has it once somebody was
    (r"(dport set|sport) \d{4,}", r"\1 PORT"),  # of the resolver
    # nft lists the elements of a hash set in an order that depends on the set's history.
    (r"(?<=elements = \{)[^}]*", lambda found: "".join(
        f"\n{element}\n" for element in sorted(map(str.strip, found[0].split(","))))),
)


def say(text):
    print(f"{time.strftime('%H:%M:%S')} {text}", flush=True)


class Soak:
    def __init__(self, lab, seconds, seed):
        self.lab, self.seconds, self.seed = lab, seconds, seed
        self.random = random.Random(seed)
        self.streams = {}
        self.kills = 0

    def shoal(self, *arguments):
        return self.lab.shoal(HOST, *arguments)

    def inside(self, space, *command):
        return self.lab.on(HOST, "nsenter", f"--net=/run/netns/{space}", *command)

    def start_inside(self, space, *command):
        return self.lab.start(HOST, "nsenter", f"--net=/run/netns/{space}", "python3", "-B",
                              TRAFFIC, *command)

    # --- what stays ---

    def set_up(self):
        self.shoal("init", CLEAR_CLUSTER, "--advertise-addr", self.lab.env(HOST)["ADDRESS"])
        for name, flags in NETWORKS.items():
            self.shoal("network", "create", *flags, name)
        for space in STEADY:
            self.lab.on(HOST, "ip", "netns", "add", space)
            self.lab.on(HOST, "ip", "-n", space, "link", "set", "lo", "up")
            for name in ("front", "shop"):
                publish = ("-p", f"{STEADY_PORT}:7") if (space, name) == ("rock", "front") else ()
                self.shoal("attach", name, "--netns", f"/run/netns/{space}", "--name", space,
                           *publish)
        self.server = self.start_inside("rock", "echo", 7)
        assert self.server.stdout.readline() == "ready\n"
        for name in ("front", "shop"):
            for address in self.endpoints(name)["rock"]["Addresses"].split(","):
                self.stream(f"{name} {address}", "roller", address.split("/")[0], 7)
        self.stream("published port", "roller", self.lab.env(HOST)["ADDRESS"], STEADY_PORT)

    def stream(self, what, space, address, port):
        stream = self.start_inside(space, "stream", address, port)
        line = stream.stdout.readline()
        assert line == "ready\n", f"{what}: {stream.stderr.read()}"
        self.streams[what] = stream

    def end_streams(self):
        for what, stream in self.streams.items():
            stream.send_signal(signal.SIGTERM)
            try:
                said = finish(stream)
            except Refused as error:
                raise AssertionError(f"the connection over {what} did not last: {error}") from error
            finally:
                stream.communicate()
            say(f"{what}: {said['lines']} lines, the longest gap {said['longest_gap']:.3f} s")

    # --- the soak ---

    def act(self):
        """The report of soak_acts.py."""
        names = [name + "+" * (name in PUBLISHING) for name in NETWORKS]
        acts = self.lab.start(HOST, "python3", "-B", SOURCE / "tests/cluster/stress/soak_acts.py",
                              self.seed, self.seconds, ACTORS, *names)
        end = time.monotonic() + self.seconds
        while time.monotonic() < end and acts.poll() is None:
            time.sleep(self.random.uniform(*UP))
            self.lab("kill" if self.random.random() < KILLED else "stop", HOST)
            self.kills += 1
            time.sleep(self.random.uniform(*DOWN))
            self.lab("start", HOST)
        out, errors = acts.communicate(timeout=SETTLED * 2)
        if acts.returncode:
            raise AssertionError(f"soak_acts.py: {errors}")
        report = json.loads(out)
        say(f"{self.kills} times killed or stopped; {json.dumps(report['counts'], sort_keys=True)}")
        return report

    # --- the end ---

    def endpoints(self, network):
        """Name to row."""
        rows = self.lab.json(HOST, "endpoint", "ls", network, "--json")
        return {row["Name"]: row for row in rows}

    def listed(self):
        """(space, network) to row."""
        networks = [row["Name"] for row in self.lab.json(HOST, "network", "ls", "--json")]
        return {(name, network): row for network in networks
                for name, row in self.endpoints(network).items()}

    def check_answers(self, states, listed):
        """What was acknowledged is so."""
        wrong = [f"{space} on {network} should be {state}" for space, network, state in states
                 if state == ON and (space, network) not in listed
                 or state == OFF and (space, network) in listed]
        assert not wrong, f"not as it was answered: {wrong}"

    def check_kernel(self, listed):
        """Each endpoint has its interface and its addresses, and there is no other interface."""
        spaces = {space for space, _ in listed} | set(self.spaces())
        for space in spaces:
            links = json.loads(self.inside(space, "ip", "-j", "addr").stdout)
            if (space, "shop") in listed:   # an overlay: with a way out, unless there is another
                links = [link for link in links if link["ifname"] != "gw0"]
            found = {(link["address"], address["local"]) for link in links
                     for address in link["addr_info"]
                     if link["ifname"] != "lo" and address["scope"] == "global"}
            wanted = {(row["MAC"], address.split("/")[0]) for (name, _), row in listed.items()
                      if name == space for address in row["Addresses"].split(",")}
            if found != wanted or len(links) != 1 + len({mac for mac, _ in wanted}):
                raise Refused(f"{space} has {len(links)} links and {sorted(found)}, "
                              f"not {sorted(wanted)}")
        return True

    def spaces(self):
        return [name for name in self.lab.on(HOST, "ls", "/run/netns").stdout.split()
                if re.fullmatch(r"a\d+w\d+", name)]

    def picture(self, spaces):
        """All that the daemon keeps in the kernel, but for what differs between two makings."""
        places = ["/proc/self/ns/net", *overlays(self.lab, HOST),
                  *(f"/run/netns/{space}" for space in sorted(spaces))]
        shown = self.lab.on(HOST, "sh", "-c", PICTURE, "picture", *places).stdout
        for pattern, put in MADE_ANEW:
            shown = re.sub(pattern, put, shown, flags=re.MULTILINE)
        return "".join("# " + place.split("\n")[0] + "\n" + "\n".join(sorted(place.split("\n")[1:]))
                       for place in shown.split("# ")[1:])

    def adopted_picture(self, spaces):
        """A restarted daemon keeps unknown set elements until it has heard from its peers."""
        picture = self.picture(spaces)
        links = set(re.findall(r"^(ve\w{10}):", picture, flags=re.MULTILINE))
        stale = set(re.findall(r'"(ve\w{10})"', picture)) - links
        if stale:
            raise Refused(f"rules name {sorted(stale)}")
        return picture

    def wipe(self, spaces):
        """Takes all of it away, while no daemon runs."""
        links = json.loads(self.lab.on(HOST, "ip", "-j", "link").stdout)
        for link in links:
            if link.get("ifalias", "").startswith("shoal:"):
                self.lab.on(HOST, "ip", "link", "del", link["ifname"])
        for table in ("inet shoal", "inet shoal-ports", "bridge shoal-guard"):
            self.lab.on(HOST, "nft", f"delete table {table}")
        for path in overlays(self.lab, HOST):
            self.lab.on(HOST, "umount", path)
            self.lab.on(HOST, "rm", path)
        for space in spaces:
            self.inside(space, "nft", "flush", "ruleset")

    def check_rebuilt(self, listed):
        """What the kernel holds is what is desired: made anew from that alone, it is the same."""
        spaces = {space for space, _ in listed}
        wait_until(lambda: "NO-CARRIER" not in self.lab.on(
            HOST, "ip", "link", "show", "shoal_gwbridge", check=False).stdout,
                   "a way out of overlays that nobody needs is gone", SETTLED)
        before = wait_until(lambda: self.adopted_picture(spaces), "no rule names a removed port",
                            SETTLED)
        self.lab("kill", HOST)
        self.wipe(spaces)
        self.lab("start", HOST)
        wait_until(lambda: alike(before, self.picture(spaces), "the kernel"), "all is made anew",
                   SETTLED)
        self.check_kernel(listed)

    def check_names(self, listed):
        """Each endpoint resolves all those of its networks."""
        for space in {space for space, _ in listed}:
            wanted = []
            for network in {network for name, network in listed if name == space}:
                wanted += [f"{name}.{network}={row['Addresses'].split('/')[0]}"
                           for (name, other), row in listed.items() if other == network]
            answer = json.loads(self.inside(space, "python3", "-B", TRAFFIC, "names", SETTLED,
                                            *wanted).stdout.splitlines()[-1])
            assert not answer["left"], f"{space} does not resolve {answer['left']}"

    def check_ports(self, listed):
        """What leads to port 80 answers, of whoever publishes that."""
        for (space, network), row in listed.items():
            ports = re.findall(r"(?:0\.0\.0\.0|127\.0\.0\.1):(\d+):80/tcp", row["Ports"])
            if not ports:
                continue
            server = self.start_inside(space, "echo", 80)
            try:
                assert server.stdout.readline() == "ready\n", server.stderr.read()
                for port in ports:
                    said = json.loads(self.lab.on(HOST, "python3", "-B", TRAFFIC, "say",
                                                  "127.0.0.1", port, "tcp").stdout)
                    assert said["result"] == "ok", f"port {port} of {space} on {network}: {said}"
            finally:
                self.end(server)

    @staticmethod
    def end(process):
        process.kill()
        process.communicate()

    def take_down(self, listed):
        self.end(self.server)
        for space, network in listed:
            self.shoal("detach", network, space)
        for row in self.lab.json(HOST, "network", "ls", "--filter", "type=custom", "--json"):
            if row["Name"] != "shoal_gwbridge":
                self.shoal("network", "rm", row["Name"])
        self.shoal("leave", "--force")
        for space in [*self.spaces(), *STEADY]:
            self.lab.on(HOST, "ip", "netns", "del", space)

    def check_nothing_left(self, before):
        wait_until(lambda: alike(before, whole_host(self.lab, HOST), "the host"),
                   "the host is as before", SETTLED)
        held = self.lab.on(HOST, "python3", "-c", HELD, FIRST_PORT, FIRST_PORT + PORTS * ACTORS)
        assert not held.stdout, f"ports are still held: {held.stdout}"
        environment = self.lab.env(HOST)
        left = os.listdir(os.path.join(environment["STATE_DIR"], "local_endpoints"))
        assert not left, f"files of endpoints that are gone: {left}"

    def run(self):
        plant(self.lab, HOST)
        before, of_others = whole_host(self.lab, HOST), belongings(self.lab, HOST)
        self.set_up()
        report = self.act()
        self.end_streams()
        assert not report["violations"], "\n".join(report["violations"])
        listed = wait_until(self.listed, "the daemon answers", SETTLED)
        self.check_answers(report["states"], listed)
        wait_until(lambda: self.check_kernel(listed), "each has its interface alone", SETTLED)
        self.check_names(listed)
        self.check_ports(listed)
        self.check_rebuilt(listed)
        say(f"{len(listed)} endpoints are as they should be, and were made anew")
        alike(of_others, belongings(self.lab, HOST), "what others have")
        self.take_down(listed)
        self.check_nothing_left(before)
        say("nothing is left, and nothing of others was touched")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--seconds", type=int, default=600)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--keep", action="store_true", help="leave the lab as it is, if it fails")
    options = parser.parse_args()
    if os.geteuid() != 0:
        print("SKIPPED: needs root, to make network namespaces", file=sys.stderr)
        return SKIPPED
    lab = Lab(os.environ.get("SHOAL_LAB"))
    keep = False
    try:
        lab.up(1, join=False)
        Soak(lab, options.seconds, options.seed).run()
    except BaseException:
        print(lab.log(HOST, 60), file=sys.stderr)
        keep = options.keep
        raise
    finally:
        if not keep:
            lab.down()
    return 0


if __name__ == "__main__":
    sys.exit(main())
