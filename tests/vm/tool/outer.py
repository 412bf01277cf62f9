"""The base of the tests of deploy/vm itself.

A test can move into a network namespace of its own, which stands for the outer machine. Its
forwarded ports cannot collide with others, and a machine with an uplink cannot leave it.
"""
import ctypes
import os
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from machines import COMMAND_SECONDS, SOURCE, Machines, main, wait_until  # noqa: E402, F401
from lab import run  # noqa: E402

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNET = 0x40000000
SLOW_SECONDS = 3000  # for an `up` that downloads Debian
BIN = Path(os.environ.get("SHOAL_BIN_DIR", SOURCE / "build/release/bin"))
DOCKER = next(Path("/var/cache/shoal-tests/packages").glob("docker*/usr/bin/docker"), None)


def marked_processes(directory):
    found = []
    for path in Path("/proc").glob("[0-9]*/environ"):
        try:
            if f"SHOAL_VM_ROOT={directory}".encode() in path.read_bytes().split(b"\0"):
                found.append(int(path.parent.name))
        except OSError:
            continue
    return found


class OuterTest(unittest.TestCase):
    def setUp(self):
        run(SOURCE / "deploy/install-packages", "run", "vm", "kernel", "image",
            timeout=SLOW_SECONDS)
        self.files = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.vm = Machines()
        if BIN.resolve() == (SOURCE / "build/release/bin").resolve():  # as a user would run it
            self.vm.environment.pop("SHOAL_BIN_DIR", None)
        self.vm.guard()
        self.addCleanup(self.vm.down)
        self.directory = Path("/var/lib/shoal-vm", self.vm.name)

    def leave_the_network(self):
        """Call this when all downloads are done."""
        self.home = self.enterContext(open("/proc/self/ns/net", "rb"))
        if LIBC.unshare(CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "unshare")
        run("ip", "link", "set", "lo", "up")

    def return_to_the_network(self):
        if LIBC.setns(self.home.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "setns")

    def wait(self, condition, what):
        return wait_until(condition, what, COMMAND_SECONDS)

    def refused(self, *command, code=1):
        done = self.vm(*command, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertNotIn("Traceback", done.stderr)
        return done.stderr

    def forward(self, host, port):
        return self.vm("forward", host, f"0:{port}").stdout.split()[0]

    def wait_for_page(self, url, text):
        self.wait(lambda: run("curl", "-sS", "--noproxy", "*", "-m", 20, url).stdout == text,
                  f"{url} is {text!r}")

    def run_steps(self, *steps):
        """The steps depend on each other, because booting is slow."""
        for step in steps:
            print(step.__name__, file=sys.stderr, flush=True)
            step()

    def step_down_leaves_nothing(self):
        self.assertTrue(marked_processes(self.directory))
        fabric = Path(self.vm.env("h1")["FABRIC"])
        self.vm("down")
        self.assertEqual(marked_processes(self.directory), [])
        self.assertFalse(self.directory.exists() or fabric.exists())
        self.assertNotIn(self.vm.name, Path("/proc/mounts").read_text())
