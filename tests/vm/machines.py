"""Virtual machines as a fixture: deploy/vm, booted once and shared by all cases of a run.

A case derives from MachineTest and uses it like ClusterTest: self.lab, Workload, self.network. It
leaves the machines as it found them, whatever happens (addCleanup): what it makes it removes, a
machine that it puts out it powers on again. Every processor is emulated and the machine may be
busy, so nothing here is told by the clock: conditions are waited for, with long deadlines.
"""
import doctest
import os
import platform
import re
import shutil
import subprocess
import sys
import threading
import time
import unittest
from contextlib import contextmanager
from pathlib import Path

# This folder stays first, because a cluster suite may have the same name as one of its files.
sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "cluster"))

import search_path  # noqa: E402, F401
import transcripts  # noqa: E402
from lab import SKIPPED, SOURCE, ClusterTest, Lab, Refused, wait_until  # noqa: E402

HOSTS = 2
COMMAND_SECONDS = 240  # for a command in a machine, and for a change to be seen by another
UP_SECONDS = 600
SETTINGS = "/etc/shoal/shoald.toml"  # a machine's own, gone with its power
SEALED = (".7947: UDP", "ESP(spi=")  # in tcpdump's lines
# Managers and gossip; that nobody listens for gossip or the tunnel; the echoes by which hosts find
# their path's MTU; neighbours and groups. A kernel that has not loaded its ESP module yet answers
# "protocol unreachable", and quotes the ESP packet, which is still encrypted.
OWN_TALK = ("tcp port 2377 or port 7946 or "
            "(icmp[0] == 3 and icmp[1] == 2 and icmp[17] == 50) or "
            "(icmp[0] == 3 and (icmp[30:2] == 7946 or icmp[30:2] == 7947)) or "
            "((icmp[0] == 0 or icmp[0] == 8) and src and dst net 192.168.90.0/24) or "
            "arp or igmp or dst net ff02::/16 or icmp6[0] == 135 or icmp6[0] == 136")


def check_output(command, printed, expected):
    """Compares output with a page's, in which "..." stands for any text, or none."""
    if not doctest.OutputChecker().check_output(re.sub(r"\A\.\.\.\n", "...", expected), printed,
                                                doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE):
        raise Refused(f"{command}\nprinted\n{printed}\ninstead of\n{expected}")


class Machines(Lab):
    PROGRAM = SOURCE / "deploy/vm"
    VARIABLE = "SHOAL_VM"
    COMMAND_SECONDS = COMMAND_SECONDS

    def __call__(self, *command, check=True, timeout=UP_SECONDS):
        return super().__call__(*command, check=check, timeout=timeout)

    def on(self, host, *command, check=True, timeout=COMMAND_SECONDS):
        return super().on(host, *command, check=check, timeout=timeout)

    def shoal(self, host, *arguments, check=True):
        return self.on(host, "shoal", "--timeout", COMMAND_SECONDS, *arguments, check=check)

    def in_fabric(self, *script):
        return ["nsenter", f"--net={self.env('h1')['FABRIC']}", "python3", "-B", *map(str, script)]

    def guard(self):
        """Has them taken down once this process is gone, also when it is killed: whoever waits for
        that is no child of ours, as those of a test that takes too long are killed with it."""
        wait = 'exec 3<&0; (read -r over <&3 || exec "$0" down) >/dev/null 2>&1 &'
        guard = subprocess.Popen(["setsid", "sh", "-c", wait, self.PROGRAM], env=self.environment,
                                 stdin=subprocess.PIPE)
        guard.wait()
        self.life = guard.stdin

    def down(self):
        super().down()
        with self.life:
            self.life.write(b"over\n")

    def paste(self, host, lines):
        """Returns what the lines print in the machine's shell."""
        done = subprocess.run([self.PROGRAM, "shell", host], input=f"set -e\n{lines}\n", text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=self.environment, timeout=COMMAND_SECONDS, check=False)
        if done.returncode:
            raise Refused(f"{host}$ {lines}\nexit code {done.returncode}\n{done.stdout}")
        return done.stdout

    def paste_readme_example(self):
        """From `network create` on. It leaves the network demo and the container web."""
        steps = [step for step in transcripts.read("README.md") if step.host]
        first = next(i for i, step in enumerate(steps) if "network create" in step.command)
        for step in steps[first:]:
            check_output(step.command, self.paste(step.host, step.command), step.output)

    def power_off(self, host):
        """Pulls its plug."""
        self("power", host, "off")

    def power_on(self, host):
        """Boots it unless it is on; returns when its daemon takes part in the cluster."""
        self("power", host, "on")
        wait_until(lambda: self.connected(host), f"{host} has a manager", COMMAND_SECONDS)

    def leave(self, host):
        """It leaves the cluster, and is removed from it."""
        node = self.json(host, "status", "--json")["NodeID"]
        self.shoal(host, "leave", "--force")
        wait_until(lambda: self.shoal("h1", "node", "rm", "--force", node), f"{host} is removed",
                   COMMAND_SECONDS)

    def connected(self, host):
        managers = self.json(host, "status", "--json")["Managers"]
        return any(manager["Connected"] for manager in managers)

    @contextmanager
    def frames(self, *expression):
        """What passes between the machines meanwhile, as tcpdump's lines with link-level headers,
        without times: a list, complete when the block is left."""
        fabric = self.env("h1")["FABRIC"]
        watcher = subprocess.Popen(
            ["nsenter", f"--net={fabric}", "tcpdump", "-nn", "-e", "-l", "-t",
             "--immediate-mode", "-s", "256", "-B", "32768", "-i", "fabric", " ".join(expression)],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        seen = []
        while "listening on" not in watcher.stderr.readline():
            if watcher.poll() is not None:
                raise AssertionError(f"tcpdump ended: {watcher.stderr.read()}")
        reader = threading.Thread(target=lambda: seen.extend(watcher.stdout))
        reader.start()
        try:
            yield seen
        finally:
            watcher.terminate()  # it writes what it has taken, and ends
            watcher.wait()
            reader.join()
            watcher.stdout.close()
            with watcher.stderr:
                summary = watcher.stderr.read()
        if "\n0 packets dropped by kernel" not in summary:
            raise AssertionError(f"not all was seen: {summary}")


_SHARED = []


def shared():
    if not _SHARED:
        _SHARED.append(Machines())
        _SHARED[0].guard()
        _SHARED[0].up(HOSTS)
    return _SHARED[0]


class MachineTest(ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.lab = shared()
        cls.hosts = [f"h{i}" for i in range(1, HOSTS + 1)]

    def configure(self, setting):
        """Restarts all daemons with this line of configuration, and again without it afterwards."""
        def restart_after(command):
            for host in self.hosts:
                self.lab.on(host, "sh", "-c", command)
                self.lab("restart", host)

        self.addCleanup(restart_after, f"rm {SETTINGS}")
        restart_after(f"mkdir -p /etc/shoal; echo '{setting}' >{SETTINGS}")

    @contextmanager
    def all_is_sealed(self):
        """Both back ends carry something meanwhile, and nothing else passes between the machines
        but the cluster's own talk. Yields the frames."""
        with self.lab.frames(f"not ({OWN_TALK})") as frames:
            yield frames
        for sign in SEALED:
            self.assertGreater(sum(sign in line for line in frames), 20, sign)
        self.assertEqual([line for line in frames
                          if line.strip() and not any(sign in line for sign in SEALED)], [])

    def run(self, result=None):
        begun = time.monotonic()
        done = super().run(result)
        print(f"  {time.monotonic() - begun:.0f} s", file=sys.stderr)
        return done


def lacking():
    """What this machine would need to run others; None when it has it."""
    if os.geteuid():
        return "root to create network namespaces"
    programs = ("qemu-system-x86_64", "busybox")
    missing = [program for program in programs if not shutil.which(program)]
    if platform.machine() != "x86_64":
        return "an amd64 host, because the machines run the host's programs"
    return f"{', '.join(missing)}: deploy/install-packages vm" if missing else None


def main(*arguments):
    """Runs the cases of the file that was started, or what the arguments of unittest say."""
    if missing := lacking():
        print(f"SKIPPED: needs {missing}", file=sys.stderr)
        sys.exit(SKIPPED)
    try:
        unittest.main(module=None if arguments else "__main__", verbosity=2,
                      argv=[sys.argv[0], *arguments, *sys.argv[1:]])
    finally:
        for machines in _SHARED:
            machines.down()
