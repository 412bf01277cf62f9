#!/usr/bin/env python3
"""A broken path becomes a warning that names both nodes, the port and the direction."""
import contextlib
import json
import os
import signal
import time

import search_path  # noqa: F401
from lab import ClusterTest, main, slow, wait_until
from path_faults import PathFaults
from workload import Workload

PATH_CODES = ("path-broken", "mtu-black-hole", "tcp-corrupted")
# The product promises 15 seconds. The rest is for a loaded machine.
NOTICE_SECONDS = 40
# A lost probe would have become a warning after this long.
VERDICT_SECONDS = 9


class Paths(ClusterTest):
    """h1 is the manager. Faults that do not hide each other are planted together, to save time."""
    CLEAR = True
    HOSTS = 4

    def setUp(self):
        self.faults = PathFaults(self.lab)
        self.began = f"{time.time():.3f}"

    def share(self, name, hosts, *flags):
        self.network(name, *flags)
        ends = [Workload(self, host, name + host).attach(name) for host in hosts]
        for end in ends[1:]:
            ends[0].wait_to_reach(end.ip4())
        return ends

    def warnings(self, host):
        return sorted((each["Code"], each["Cause"])
                      for each in self.lab.json(host, "status", "--json")["Health"]
                      if each["Code"] in PATH_CODES)

    def wait_for(self, **expected):
        for host, warnings in expected.items():
            try:
                wait_until(lambda: self.warnings(host) == sorted(warnings), host, NOTICE_SECONDS)
            except AssertionError:
                self.assertEqual(self.warnings(host), sorted(warnings), host)

    def events(self, host, action):
        lines = self.lab.shoal(host, "events", "--since", self.began, "--until", "0s",
                               "-f", f"event={action}", "--format", "{{json .}}").stdout
        return [json.loads(line)["Actor"]["Attributes"] for line in lines.splitlines()]

    def raised(self, host):
        return {(each["code"], each["cause"]) for each in self.events(host, "path_broken")}

    def test_blocked_ports(self):
        self.share("clear", ("h2", "h3", "h4"))
        self.share("tunnel", ("h2", "h3"), "--opt", "encrypted")
        one_way = ("path-broken", "overlay traffic on 4789/udp is lost from h2 to h3")
        tunnel = ("path-broken", "encrypted overlay traffic on 7947/udp is lost from h3 to h2")
        both = ("path-broken",
                "overlay traffic on 4789/udp is lost between h2 and h4 in both directions")
        no_keys = ("path-broken", "encrypted overlay traffic on 7947/udp is lost from h4 to h1")
        expected = {"h1": [no_keys], "h2": [one_way, tunnel, both], "h3": [one_way, tunnel],
                    "h4": [both, no_keys]}
        # Gossip between h2 and h4 is cut too, and h1 and h4 never complete a handshake.
        with self.faults.without_relay(), \
                self.faults.blocked("h2", "h3", "4789/udp"), \
                self.faults.blocked("h3", "h2", "7947/udp"), \
                self.faults.in_fabric("h2", "h4", "drop", both=True), \
                self.faults.blocked("h4", "h1", "7947/udp"):
            self.network("late", "--opt", "encrypted")
            for host in ("h1", "h4"):
                Workload(self, host, "late" + host).attach("late")
            self.wait_for(**expected)
            wait_until(lambda: one_way[1] in self.lab.shoal("h1", "node", "ls").stderr,
                       "node ls shows the warning")
            wait_until(lambda: one_way[1] in
                       [each["cause"] for each in self.events("h1", "warning_raised")],
                       "the manager has an event for the path between two workers")
        self.wait_for(h1=[], h2=[], h3=[], h4=[])
        for host, warnings in expected.items():
            self.assertEqual(self.raised(host), set(warnings), "no other direction was claimed")
            self.assertEqual(len(self.events(host, "path_recovered")), len(warnings))

    @slow
    def test_faults_that_let_ping_pass_and_the_ingress_network(self):
        self.share("clear", ("h1", "h2", "h3"))
        # A published port puts every node on the ingress network, which is all that h4 shares.
        self.lab.shoal("h1", "service", "create", "-d", "--name", "idle", "--replicas", "0",
                       "--no-resolve-image", "-p", "8080:80", "none")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "idle")
        hole = ("mtu-black-hole", "full-size packets of overlay traffic on 4789/udp are lost "
                "between h1 and h2 in both directions, while small packets pass")
        tcp = ("tcp-corrupted", "TCP in overlay traffic on 4789/udp is corrupted or lost "
               "from h2 to h3, while ping passes")
        mesh = ("path-broken", "overlay traffic on 4789/udp is lost from h4 to h3")
        with self.faults.black_hole("h1", "h2", match="meta l4proto udp"), \
                self.faults.tcp_corrupted("h2", "h3"), \
                self.faults.blocked("h4", "h3", "4789/udp"):
            self.wait_for(h1=[hole], h2=[hole, tcp], h3=[tcp, mesh], h4=[mesh])
        self.wait_for(h1=[], h2=[], h3=[], h4=[])

    @slow
    def test_daemons_that_pause_restart_or_die_raise_no_warning(self):
        self.share("clear", self.hosts)
        self.share("tunnel", self.hosts, "--opt", "encrypted")
        with contextlib.ExitStack() as faults:
            paused = int(self.lab.env("h2")["PID"])
            os.kill(paused, signal.SIGSTOP)
            faults.callback(os.kill, paused, signal.SIGCONT)
            self.lab("kill", "h3")
            faults.callback(self.lab, "start", "h3")
            self.lab("restart", "h4")
            time.sleep(VERDICT_SECONDS)
        # All four check their paths again, as this fault shows. It is the only one ever reported.
        found = [("path-broken", f"overlay traffic on 4789/udp is lost from {pair}")
                 for pair in ("h1 to h2", "h3 to h4")]
        with self.faults.blocked("h1", "h2", "4789/udp"), \
                self.faults.blocked("h3", "h4", "4789/udp"):
            self.wait_for(h1=found[:1], h2=found[:1], h3=found[1:], h4=found[1:])
        for index, host in enumerate(self.hosts):
            self.assertEqual(self.raised(host), {found[index // 2]})
        self.wait_for(h1=[], h2=[], h3=[], h4=[])


if __name__ == "__main__":
    main()
