"""The steps that the tests of an installed package share. They use only what a user would."""
import os
import sys
import time
import unittest
from pathlib import Path

from debian_root import SLOW_SECONDS, SOURCE, run
from lab import wait_until

sys.path.insert(0, str(SOURCE / "deploy/machines"))

from caller import socket_in  # noqa: E402

BUILD = Path(os.environ.get("SHOAL_BUILD_DIR", SOURCE / "build/release"))
HOSTS = ("h1", "h2")
ADDRESSES = {"h1": "192.168.90.11", "h2": "192.168.90.12"}
CLIENT_ADDRESS = "192.168.90.250/24"
PORT = 7007
SETTLE_SECONDS = 900  # for emulated CPUs on a busy machine
ECHO_SECONDS = 120
JOIN_ATTEMPTS = 5
UNAVAILABLE_OR_TIMED_OUT = (9, 10)  # exit codes of shoal


def make_package(directory, *options):
    run(SOURCE / "deploy/package", "--build-dir", BUILD, "--output", directory, *options,
        timeout=SLOW_SECONDS)
    deb, = directory.glob("shoal_*.deb")
    return deb


def add_image(root):
    run(SOURCE / "deploy/shop/image", root / "srv/busybox.tar")


def report(text):
    print(f"{time.strftime('%T')} {text}", file=sys.stderr, flush=True)


class Echo:
    """A connection from outside the cluster to the service, which sends its task's name first."""

    def __init__(self, fabric, host):
        self.socket = socket_in(fabric.path)
        self.socket.settimeout(ECHO_SECONDS)
        self.lines = self.socket.makefile("r")
        try:
            self.socket.connect((ADDRESSES[host], PORT))
            self.task = self.lines.readline().strip()
        except OSError:
            self.close()
            raise

    def echoes(self, text):
        self.socket.sendall(f"{text}\n".encode())
        return self.lines.readline() == f"{text}\n"

    def close(self):
        self.lines.close()
        self.socket.close()


class InstalledTest(unittest.TestCase):
    """A subclass sets `fabric`, and implements on(host, *command, check=True, timeout=...)."""

    def shoal(self, host, *arguments):
        return self.on(host, "shoal", "--timeout", SETTLE_SECONDS, *arguments).stdout.strip()

    def apt(self, host, *arguments):
        done = self.on(host, "env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-q", "-y",
                       *arguments, timeout=SLOW_SECONDS)
        # prerm only warns about a failed cleanup, so that the removal can go on.
        self.assertNotIn("kernel state remain", done.stdout + done.stderr)
        return done.stdout

    def wait_until(self, condition, what):
        return wait_until(condition, what, SETTLE_SECONDS)

    def run_first_container(self):
        """Creates the cluster on h1, and runs the container `first` on the overlay `net`."""
        self.shoal("h1", "init", "--advertise-addr", ADDRESSES["h1"])
        self.shoal("h1", "network", "create", "-d", "overlay", "--attachable", "--subnet",
                   "10.77.0.0/24", "net")
        self.shoal("h1", "import", "/srv/busybox.tar", "busybox")
        self.shoal("h1", "run", "-d", "--name", "first", "--network", "net", "busybox", "httpd",
                   "-f", "-h", "/etc")
        self.assertIn("inet 10.77.0.", self.shoal("h1", "exec", "first", "ip", "address"))

    def join_and_use_overlay(self):
        token = self.shoal("h1", "join-token", "worker", "-q")
        # On an emulated CPU, the first TLS handshake can outlast the connection timeout.
        for _ in range(JOIN_ATTEMPTS):
            joined = self.on("h2", "shoal", "--timeout", SETTLE_SECONDS, "join", "--token", token,
                             f"{ADDRESSES['h1']}:2377", check=False)
            if joined.returncode not in UNAVAILABLE_OR_TIMED_OUT:
                break
            report(joined.stderr.strip())
        self.assertEqual(joined.returncode, 0, joined.stderr)
        self.shoal("h2", "import", "/srv/busybox.tar", "busybox")
        fetch = "for i in $(seq 60); do wget -qO- http://first/passwd && break; sleep 1; done"
        self.assertEqual(self.shoal("h2", "run", "--rm", "--network", "net", "busybox", "sh", "-c",
                                    fetch), "root:x:0:0::/:/bin/sh")

    def publish_service(self):
        self.shoal("h1", "service", "create", "--detach", "--name", "echo", "--mode", "global",
                   "--network", "net", "--publish", f"{PORT}:7", "--hostname", "{{.Node.Hostname}}",
                   "--stop-signal", "KILL", "busybox", "nc", "-ll", "-p", "7", "-e", "sh", "-c",
                   "hostname; exec cat")

    def connect_to_every_task(self):
        """Returns a working connection for each pair of a node's port and a task."""
        connections = {}

        def connect(host, task):
            if (host, task) not in connections:
                try:
                    echo = Echo(self.fabric, host)
                except OSError:
                    return False
                if echo.task and connections.setdefault((host, echo.task), echo) is echo:
                    self.addCleanup(echo.close)
                else:
                    echo.close()
            return (host, task) in connections

        for host in HOSTS:
            for task in HOSTS:
                self.wait_until(lambda: connect(host, task),
                                f"the port on {host} reaches the task on {task}")
        for path, echo in connections.items():
            self.assertTrue(echo.echoes("hello"), path)
        return connections
