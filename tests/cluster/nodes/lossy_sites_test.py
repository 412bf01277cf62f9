#!/usr/bin/env python3
"""Three sites, with 80 ms of delay and 1 % of loss in each direction between any two of them."""
import json
import subprocess
import time

import search_path  # noqa: F401
from containers import main
from lab import SOURCE, wait_until
from sites import NETWORK, SitesTest
from web import IMAGE, PROGRAM, TARGET, import_image, parse

DELAY_SECONDS, LOSS = 0.08, 0.01
REQUESTS_PER_SECOND = 5
CALM_SECONDS = 30  # This is longer than any warning takes to appear.


class LossySites(SitesTest):
    """Each site has a manager, and two of them also have a worker behind a router."""

    HOSTS = 5
    MANAGERS = 3
    SITES = (("h4",), ("h5", "--random-ports"))

    @classmethod
    def prepare_hosts(cls):
        for site, ports in {"a": ["h1"], "b": ["h2", "r1-wan"], "c": ["h3", "r2-wan"]}.items():
            cls.on_fabric("ip", "link", "add", f"site-{site}", "up", "type", "bridge")
            for port in ports:
                cls.on_fabric("ip", "link", "set", port, "master", f"site-{site}")
            for end, bridge in ((f"near-{site}", f"site-{site}"), (f"far-{site}", "fabric")):
                cls.on_fabric("ip", "link", "add", f"to-{end}", "up", "master", bridge,
                              "type", "veth", "peer", "name", end)
                cls.on_fabric("ip", "link", "set", end, "up")
                # The line forwards plain frames, so the kernel must checksum and segment them.
                cls.on_fabric("ethtool", "-K", f"to-{end}", "tx", "off")
            # A packet crosses the lines of two sites.
            line = cls.enterClassContext(subprocess.Popen(
                cls.lab.in_fabric(SOURCE / "tests/cluster/programs/slow_link.py", f"near-{site}",
                                  f"far-{site}", DELAY_SECONDS / 2, LOSS / 2),
                stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            line.stdout.readline()
        return cls.manager

    def watch_until(self, condition, what):
        def look():
            for host in self.hosts:
                self.assertEqual(self.lab.json(host, "status", "--json")["Health"], [], host)
            return condition()

        wait_until(look, what, deadline=180)

    def update_state(self):
        service, = self.lab.json("h1", "service", "inspect", "web")
        return (service.get("UpdateStatus") or {}).get("State")

    def test_an_update_and_a_new_leader_fail_no_request_and_raise_no_warning(self):
        ends = self.workloads(self.hosts)
        import_image(self.lab, self.hosts, self.files)
        self.lab.shoal("h1", "service", "create", "--no-resolve-image", "--name", "web",
                       "--mode", "global", "--network", NETWORK, "--update-monitor", "1s",
                       "--hostname", "old-{{.Node.Hostname}}", IMAGE, "serve", TARGET)
        self.addCleanup(wait_until, lambda: not any(
            self.lab.shoal(host, "ps", "-aq").stdout for host in self.hosts), "no task is left")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", "web")
        self.assert_all_talk(ends)
        vip, = wait_until(lambda: ends["h1"].resolve("web"), "the service has an address")
        clients = [end.start(PROGRAM, "ask", "tcp", REQUESTS_PER_SECOND, 0, TARGET, f"{host}={vip}")
                   for host, end in ends.items()]

        self.lab.shoal("h1", "service", "update", "-d", "--no-resolve-image",
                       "--hostname", "new-{{.Node.Hostname}}", "web")
        self.watch_until(lambda: "Shutdown" in self.lab.shoal("h1", "service", "ps", "web").stdout,
                         "the update has begun")
        first = self.leader()
        self.lab("restart", first)
        self.watch_until(lambda: self.update_state() == "completed", "the update ends")
        self.assertNotEqual(self.leader(), first)
        end = time.monotonic() + CALM_SECONDS
        self.watch_until(lambda: time.monotonic() > end, "the time has passed")

        requests = []
        for client in clients:
            client.terminate()
            requests += parse(client.communicate(timeout=30)[0])
        print(f"{len(requests)} requests; the slowest took {max(r.took for r in requests):.1f} s")
        self.assertEqual([each for each in requests if each.outcome != "ok"], [])
        self.assertLessEqual({f"new-{host}" for host in self.hosts}, {r.task for r in requests})
        # doctor measures the loss that the lines really have.
        report = json.loads(self.lab.shoal("h1", "doctor", "--json", check=False).stdout)
        self.assertEqual([each for each in report["Findings"]
                          if each["Severity"] != "note" and each["Code"] != "packet-loss"], [])

    def test_the_leader_demotes_itself_and_gets_its_answer(self):
        leader = self.leader()
        self.lab.shoal(leader, "node", "update", "--role", "worker", "--label-add", "a=b", leader)
        wait_until(lambda: self.lab.shoal(leader, "node", "ls", check=False).returncode,
                   "it is a worker")


if __name__ == "__main__":
    main()
