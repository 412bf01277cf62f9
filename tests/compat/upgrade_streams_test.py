#!/usr/bin/env python3
"""Containers that the previous release created keep their input and output after an upgrade."""
import os
import subprocess
from pathlib import Path

from releases import BIN
from docker_api import DockerTest
from lab import COMMAND_SECONDS, main, wait_until
from upgrade_test import ReleasedLab

TICKS = "while echo tick; do sleep 0.1; done"


class UpgradedStreams(ReleasedLab, DockerTest):
    def shoal(self, *arguments):
        return self.lab.shoal("h1", *arguments).stdout

    def run_with_input(self, name):
        """Starts the released `shoal run -i`, and returns when its container answers."""
        command = self.lab.command("h1", "shoal", "run", "-i", "--name", name, "--network", "none",
                                   "busybox", "cat")
        client = self.enterContext(subprocess.Popen(
            command, env=self.lab.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(client.kill)
        self.assert_echoes(client)
        return client

    def assert_echoes(self, client):
        client.stdin.write(b"echo\n")
        client.stdin.flush()
        self.assertEqual(client.stdout.readline(), b"echo\n")

    def test_running_and_stopped_containers(self):
        self.shoal("run", "-d", "--name", "ticks", "--network", "none", "busybox",
                   "sh", "-c", TICKS)
        self.shoal("exec", "-d", "ticks", "sleep", "888")
        self.shoal("create", "-i", "--name", "created", "--network", "none", "busybox", "cat")
        direct = self.run_with_input("direct")
        self.replace_daemon("h1", BIN)

        # The released shoal-log serves this client.
        attached = self.start_docker("attach", "--no-stdin", "ticks")
        self.assertEqual(attached.stdout.readline(), b"tick\n")
        self.docker("exec", "ticks", "sh", "-c", "kill $(ps | awk '/[s]leep 888/ {print $1}')")
        io = Path(self.api("GET", "/containers/ticks/json")["HostsPath"]).parents[1] / "io"
        wait_until(lambda: os.listdir(io) == ["attached"], "the old exec and the new are deleted")
        self.docker("kill", "ticks")
        attached.communicate(timeout=COMMAND_SECONDS)
        self.assertIn("tick\n", self.docker("logs", "ticks").stdout)

        # The released command line works with its old container, and with a new one.
        for client in (direct, self.run_with_input("new")):
            self.assert_echoes(client)
            client.communicate(timeout=COMMAND_SECONDS)
            self.assertEqual(client.returncode, 0)
        self.assertEqual(self.shoal("logs", "new"), "echo\necho\n")

        for name, logged in (("created", ""), ("direct", "echo\necho\n")):
            self.assert_echoes(self.start_docker("start", "-ai", name))
            self.assertEqual(self.shoal("logs", name), logged + "echo\n")
            self.docker("rm", "-f", name)


if __name__ == "__main__":
    main()
