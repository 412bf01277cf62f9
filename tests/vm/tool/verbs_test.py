#!/usr/bin/env python3
"""Holds deploy/lab and deploy/vm to deploy/common/verbs.txt, with the same steps on both.

Each host runs the container `probe` on an encrypted overlay. The steps see each fault, and its end,
from inside these containers. They share one cluster, because machines boot slowly.
"""
import json
import re
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from outer import SOURCE, marked_processes
from containers import root_file_system, saved_image
from lab import Lab, main, run, slow, wait_until
from lab_test import traces
from machines import Machines, lacking

HOSTS = ("h1", "h2", "h3")
TABLE = (SOURCE / "deploy/common/verbs.txt").read_text(encoding="utf-8").splitlines()
# Its volume records each start and each SIGTERM. Its tmpfs holds a count of half seconds.
PROBE = """trap 'echo term >>/data/events; sync; exit' TERM; echo start >>/data/events; sync
httpd -h /www; while :; do echo >>/memory/ticks; sleep 0.5 & wait $!; done"""


def entries():
    """Yields the tool, the verb, and the option or None, for each entry of the table."""
    verbs = []
    for line in TABLE:
        if found := re.match(r"(both|lab |vm  ) (?:([a-z|]+)|  (--[a-z-]+))", line):
            verbs = found[2].split("|") if found[2] else verbs
            yield from ((found[1].strip(), verb, found[3]) for verb in verbs)


class Verbs:
    def setUp(self):
        self.files = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(self.tool.down)
        self.ids = []  # of the probes
        self.forwarded = None

    @slow
    def test_the_verbs(self):
        self.run_steps(self.start_the_probes, self.the_table_is_followed, self.files_and_shells,
                       self.forwarded_ports, self.cuts_end_one_by_one, self.groups_are_split,
                       self.one_way_cut, self.impairment, self.daemon_crash, self.pause,
                       self.power_cut, self.clean_reboot, self.commands_at_once,
                       self.down_ends_all_faults)

    def run_steps(self, *steps):
        for step in steps:
            print(step.__name__, file=sys.stderr, flush=True)
            step()

    def wait(self, condition, what):
        return wait_until(condition, what, 2 * self.tool.COMMAND_SECONDS)

    def refused(self, code, *command):
        done = self.tool(*command, check=False)
        self.assertEqual(done.returncode, code, f"{command}: {done.stdout}{done.stderr}")
        self.assertNotIn("Traceback", done.stderr)
        return done.stderr

    def inside(self, host, script, check=True):
        return self.tool.shoal(host, "exec", f"probe-{host}", "sh", "-c", script, check=check)

    def events(self, host):
        return self.inside(host, "cat /data/events").stdout.split()

    def reaches(self, host, peer):
        ping = self.inside(host, f"ping -c 1 -W {self.PING_SECONDS} {self.address(peer)}", False)
        self.assertIn("packets transmitted", ping.stdout, ping.stderr)
        return ping.returncode == 0

    def await_path(self, host, peer):
        self.wait(lambda: self.reaches(host, peer), f"the probe on {host} reaches that on {peer}")

    @staticmethod
    def address(host):
        return f"10.77.0.10{host[1:]}"

    def status(self):
        return json.loads(self.tool("status", "--json").stdout)

    def assert_faults(self, *expected):
        self.assertCountEqual([" ".join((each["Kind"], each["Host"], each["Detail"])).strip()
                               for each in self.status()["Faults"]], expected)

    def start_the_probes(self):
        self.assertEqual(self.status(), {"Hosts": [], "Faults": []})
        self.tool.up(3, own_containerd=True, own_srv=True)
        self.tool("wait")
        self.assertEqual([(each["Name"], each["Role"], each["State"], each["PID"] > 0)
                          for each in self.status()["Hosts"]],
                         [(host, "manager" if host == "h1" else "worker", "running", True)
                          for host in HOSTS])
        root_file_system(self.files / "root.tar")
        saved_image(self.files / "probe.tar", self.files / "root.tar", "probe:1")
        self.assertIn("h3: Loaded image", self.tool("load", self.files / "probe.tar").stdout)
        self.tool.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--subnet",
                        "10.77.0.0/24", "net")
        for host in HOSTS:
            self.ids.append(self.tool.shoal(
                host, "run", "-d", "--name", f"probe-{host}", "--network", "net", "--ip",
                self.address(host), "--restart", "always", "-p", "8080:80", "-p", "9009:9/udp",
                "-v", "data:/data", "--tmpfs", "/memory", "probe:1", "sh", "-c", PROBE
            ).stdout.strip())
        for host, peer in ("h1", "h2"), ("h1", "h3"), ("h2", "h3"):
            self.await_path(host, peer)

    def the_table_is_followed(self):
        usage = self.tool("--help").stdout
        own = ("both", self.NAME)
        for line in TABLE:
            if line[:4].strip() in own:
                self.assertIn(line[5:], usage)
        known = {verb for tool, verb, option in entries() if tool in own and not option}
        for tool, verb, option in entries():
            if tool in own and not option:
                self.assertNotIn("unknown command", self.refused(2, verb, "--nonsense"))
            elif tool not in own and (not option or verb in known):
                self.assertIn(f"deploy/{tool}", self.refused(1, verb, option or "h1"))
        for line in ("nonsense", "down h1", "status h1", "env h1 h2", "log h1 h2", "shell h1 h2",
                     "logs a b", "heal x", "power h1", "pause", "cut h1 h1", "cut h1,h2 h2",
                     "cut h1,h2 h3 h3", "cut h1,", "wait --timeout x", "impair h1 --loss 101%",
                     "forward h1 65536", "cp a b"):
            self.refused(2, *line.split())
        for line in "heal h4", "pause h1 h4", "cut h1,h4", "load /no/such", "forward --rm 1":
            self.refused(1, *line.split())
        self.assert_faults()

    def shell(self, host, script):
        return subprocess.run([self.tool.PROGRAM, "shell", host], input=script, text=True,
                              env=self.tool.environment, stdout=subprocess.PIPE, check=False,
                              timeout=self.tool.COMMAND_SECONDS)

    def files_and_shells(self):
        (self.files / "tree").mkdir()
        (self.files / "tree/a file").write_text("text\n")
        self.copy = f"copy-{self.tool.name}"
        self.tool("cp", self.files / "tree", f"h2:{self.copy}")
        done = self.shell("h2", f"hostname; cat {self.copy}/*; exit 7")
        self.assertEqual((done.returncode, done.stdout), (7, "h2\ntext\n"))
        self.tool("cp", f"h2:{self.copy}/a file", "h3:/run")
        self.assertEqual(self.tool.on("h2", "test", "-e", "/run/a file", check=False).returncode, 1)
        self.tool("cp", "h3:/run/a file", self.files / "back")
        self.assertEqual((self.files / "back").read_text(), "text\n")
        self.refused(1, "cp", "h1:/no/such", self.files)

    def page(self):
        return run("curl", "-s", "--noproxy", "*", "-m", 20, self.forwarded, check=False).stdout

    def forwarded_ports(self):
        closed = self.forwarded = self.tool("forward", "h2", "0:8080").stdout.split()[0]
        self.wait(lambda: self.page() == "the page\n", "the port leads to the probe")
        self.refused(1, "forward", "h1", closed.partition(":")[2] + ":8080")
        self.tool("forward", "--rm", closed.partition(":")[2])
        self.assertEqual(self.page(), "")
        line = self.tool("forward", "h2", "0:8080").stdout
        self.assertEqual(self.tool("forward").stdout, line)
        self.forwarded = line.split()[0]

    def cuts_end_one_by_one(self):
        self.tool("cut", "h2")
        self.tool("cut", "h3")
        self.assert_faults("cut h2", "cut h3")
        self.assertFalse(self.reaches("h1", "h2"))
        self.tool("heal", "h2")
        self.await_path("h1", "h2")
        self.assertFalse(self.reaches("h1", "h3"))
        self.assertRegex(self.tool("status").stdout, r"\ncut: h3\n\Z")
        self.tool("heal")
        self.await_path("h1", "h3")

    def groups_are_split(self):
        for words in ["h1,h2", "h3"], ["h1,h2"], ["h3", "h1", "h2"]:
            self.tool("heal", "h3")
            self.assert_faults()
            self.tool("cut", *words)
            self.assert_faults("cut h1 h3", "cut h2 h3")
        self.assertFalse(self.reaches("h2", "h3"))
        self.await_path("h1", "h2")
        self.tool("heal", "h2")
        self.assert_faults("cut h1 h3")
        self.tool("heal", "all")
        self.await_path("h2", "h3")

    def one_way_cut(self):
        """It sends to published ports, because the overlay relays around a cut of one pair."""
        def datagrams_seen_by(host):
            names, values = self.inside(host, "grep ^Udp: /proc/net/snmp").stdout.splitlines()
            return int(values.split()[names.split().index("NoPorts")])

        def arrives(host, peer):
            before, address = datagrams_seen_by(peer), self.tool.env(peer)["ADDRESS"]
            self.inside(host, f"timeout {self.PING_SECONDS} nslookup name {address}:9009 || :")
            return datagrams_seen_by(peer) > before

        self.tool("cut", "--one-way", "h2", "h3")
        self.assert_faults("cut-one-way h2 h3")
        self.tool.on("h3", "ip", "neigh", "flush", "dev", "eth0")  # ARP must still work.
        self.wait(lambda: arrives("h3", "h2"), "the other direction works")
        self.assertFalse(arrives("h2", "h3"))
        self.tool("heal", "h3")
        self.wait(lambda: arrives("h2", "h3"), "both directions work")

    def impairment(self):
        done = self.tool("impair", "h2", "--loss", "100%", check=False)
        if self.NAME == "lab" and "qdisc kind is unknown" in done.stderr:
            print("SKIPPED: impair, because this kernel lacks netem", file=sys.stderr)
            self.assertEqual(done.returncode, 1)
        else:
            self.assert_faults("impair h2 loss 100%")
            self.assertFalse(self.reaches("h1", "h2"))
            self.tool("heal", "h2")
            self.await_path("h1", "h2")
        self.assert_faults()

    def daemon_crash(self):
        self.tool("kill", "--daemon-only", "h2")
        self.assertEqual([self.status()["Hosts"][1][key] for key in ("State", "PID")],
                         ["stopped", None])
        self.await_path("h1", "h2")
        self.tool("start", "h2")
        self.tool("wait", "h2")

    def ticks(self, host):
        return int(self.inside(host, "wc -l </memory/ticks").stdout)

    def pause(self):
        """The paused probe falls behind the one that runs on, and is not restarted."""
        def lead():
            return self.ticks("h1") - self.ticks("h2")

        before = lead()
        for _ in range(2):
            self.tool("pause", "h2")
        begun = self.ticks("h1")
        self.assert_faults("pause h2")
        self.assertEqual(self.status()["Hosts"][1]["State"], "paused")
        self.assertFalse(self.reaches("h1", "h2"))
        self.assertIn("paused", self.refused(1, "exec", "h2", "--", "true"))
        self.assertIn("h2", self.refused(1, "wait", "--timeout", 1))
        self.wait(lambda: self.ticks("h1") >= begun + 2 * self.PAUSE_TICKS, "time passes on h1")
        self.tool("resume", "all")
        self.assertGreaterEqual(lead(), before + self.PAUSE_TICKS)
        resumed = self.ticks("h2")
        self.wait(lambda: self.ticks("h2") > resumed, "time passes on h2")
        self.tool("wait")
        self.await_path("h1", "h2")
        self.assertEqual(self.events("h2"), ["start"])

    def power_cut(self):
        self.inside("h2", "touch /memory/lost")
        self.tool("power", "h2", "off")
        self.assert_faults("power-off h2")
        self.assertFalse(self.reaches("h1", "h2"))
        self.assertEqual(self.page(), "")
        self.refused(1, "exec", "h2", "--", "true")
        self.refused(1, "pause", "h2")
        self.tool("logs", self.files / "logs")
        self.assertTrue((self.files / "logs/h2/shoald.log").read_text())
        self.assertTrue((self.files / "logs/h3/containers/probe-h3.log").exists())
        self.tool("power", "all", "on")
        self.tool("wait")
        self.wait(lambda: self.events("h2") == ["start", "start"], "it restarts, with no SIGTERM")
        self.inside("h2", "test ! -e /memory/lost")
        self.await_path("h1", "h2")
        self.wait(lambda: self.page() == "the page\n", "the forwarded port works again")
        self.assert_faults()

    def clean_reboot(self):
        self.tool("reboot", "h3")
        self.wait(lambda: self.events("h3") == ["start", "term", "start"], "it stops and restarts")
        self.await_path("h1", "h3")

    def commands_at_once(self):
        commands = [("power", "h3", "off"), ("power", "h3", "on"), ("power", "h3", "on"),
                    ("cut", "h1", "h2"), ("heal", "h2"), ("heal", "h1")]
        with ThreadPoolExecutor(len(commands)) as pool:
            list(pool.map(lambda command: self.tool(*command), commands))
        self.tool("heal")
        self.tool("power", "h3", "on")
        self.tool("wait")
        self.await_path("h1", "h3")

    def down_ends_all_faults(self):
        for line in "cut h1", "cut --one-way h2", "cut h1,h2 h3", "pause h1 h2", "power h2 off":
            self.tool(*line.split())
        self.assert_faults("cut h1", "cut-one-way h2 h1", "cut-one-way h2 h3", "cut h1 h3",
                           "cut h2 h3", "pause h1", "power-off h2")
        self.tool("down")
        self.assertEqual(self.leftovers(), [])
        self.assertFalse(self.forwarded and self.page())
        self.assertFalse(Path("/root", self.copy).exists())
        self.assertNotIn(f"-{self.tool.name}-", run("ip", "netns").stdout)


class OnTheLab(Verbs, unittest.TestCase):
    NAME = "lab"
    PING_SECONDS = 1
    PAUSE_TICKS = 4

    def setUp(self):
        self.tool = Lab()
        super().setUp()

    def test_the_verbs_that_need_no_container(self):
        self.tool.up(3, join=False, own_srv=True)
        self.run_steps(self.the_table_is_followed, self.files_and_shells,
                       self.shared_files_are_not_replaced, self.links_are_impaired_at_both_ends,
                       self.a_boot_keeps_the_link, self.down_ends_all_faults)

    def links_are_impaired_at_both_ends(self):
        """A stand-in for tc, because the kernel may lack netem."""
        (self.files / "tc").write_text(f'#!/bin/sh\necho "$*" >>{self.files}/calls\n')
        (self.files / "tc").chmod(0o755)
        self.tool.environment["PATH"] = f"{self.files}:{self.tool.environment['PATH']}"
        self.tool("impair", "h1", "h2", "--delay=1.5s", "--rate", "10mbit")
        self.tool("heal", "h1")
        self.assert_faults("impair h2 delay 1.5s rate 10mbit")
        self.tool("heal")
        calls = (self.files / "calls").read_text()
        for namespace, device in ("fabric", "h2"), ("h2", "eth0"):
            self.assertRegex(calls, f"(?s)-{namespace} qdisc replace dev {device} root netem delay "
                                    f"1.5s rate 10mbit.*-{namespace} qdisc del dev {device} root")

    def a_boot_keeps_the_link(self):
        self.tool.environment["SHOAL_LAB_MTU"] = "1300"
        self.tool("reboot", "h3")
        self.assertEqual(self.tool.on("h3", "cat", "/sys/class/net/eth0/mtu").stdout, "1500\n")

    def shared_files_are_not_replaced(self):
        outer, other = self.files / "outer", self.files / "other"
        outer.write_text("outer")
        other.write_text("other")
        self.assertIn("outer machine", self.refused(1, "cp", other, f"h1:{outer}"))
        self.assertEqual(outer.read_text(), "outer")
        for host in "h1", "h2":
            self.tool("cp", outer, f"{host}:{self.files}/new")
        self.assertIn("with h1", self.refused(1, "cp", other, f"h2:{self.files}/new"))
        self.tool("cp", other, f"h1:{self.files}/new")
        self.assertEqual((self.files / "new").read_text(), "other")
        for host, file in ("h1", outer), ("h2", other):
            self.tool("cp", file, f"{host}:/srv/own")
        self.assertEqual(self.tool.on("h1", "cat", "/srv/own").stdout, "outer")

    def leftovers(self):
        found = traces(self.tool.name) + list(self.files.glob("new"))
        found += Path("/sys/fs/cgroup").glob(f"**/shoal-{self.tool.name}-*")
        for name in self.ids:  # A container's cgroup lasts as long as its processes.
            found += Path("/sys/fs/cgroup").glob(f"**/*{name}*")
        return found


@unittest.skipIf(lacking(), f"needs {lacking()}")
class OnMachines(Verbs, unittest.TestCase):
    NAME = "vm"
    PING_SECONDS = 5
    PAUSE_TICKS = 40  # Each reading of the ticks takes seconds.

    def setUp(self):
        self.tool = Machines()
        self.tool.guard()
        super().setUp()

    def leftovers(self):
        directory = Path("/var/lib/shoal-vm", self.tool.name)
        return marked_processes(directory) + list(directory.parent.glob(directory.name))


if __name__ == "__main__":
    main()
