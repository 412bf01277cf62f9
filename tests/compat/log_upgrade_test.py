#!/usr/bin/env python3
"""Log drivers that 0.2.0 ignored: workloads keep running, warn, and deliver after the remedy."""
import json
import shlex
import socket

from releases import BIN, RELEASES
from docker_api import DockerTest
from lab import main, wait_until
from log_collectors import bound
from upgrade_test import ReleasedLab

TICKS = ["sh", "-c", "while echo tick; do sleep 0.1; done"]


class LogUpgrade(ReleasedLab, DockerTest):
    """h1 is the manager, and the workloads run on the worker h2."""
    RELEASE = RELEASES[1]
    HOSTS = 2

    def ignored(self, host, words):
        """Returns the host's warnings about ignored settings whose cause has these words."""
        return [each for each in self.lab.json(host, "status", "--json").get("Health") or []
                if each["Code"] == "setting-ignored" and words in each["Cause"]]

    def running(self, service):
        return self.docker("ps", "-q", "-f", f"name={service}", host="h2").stdout

    def test_a_stored_driver_takes_effect(self):
        server = self.enterContext(bound(self.lab.env("h2")["NETNS"], socket.SOCK_DGRAM))
        address = f"udp://127.0.0.1:{server.getsockname()[1]}"
        options = {"good": {"syslog-address": address}, "typo": {"syslog-adress": address}}
        stack = json.dumps({"version": "3.8", "services": {name: {
            "image": "busybox", "command": TICKS, "stop_grace_period": "1ms",
            "deploy": {"placement": {"constraints": ["node.hostname==h2"]}},
            "logging": {"driver": "syslog", "options": own}} for name, own in options.items()}})
        deploy = ("stack", "deploy", "--resolve-image=never", "-c", "-", "s")
        self.docker(*deploy, input=stack)
        self.container("plain", "--log-driver=syslog", f"--log-opt=syslog-address={address}",
                       "--stop-timeout=0", "busybox", *TICKS, host="h2")
        first = wait_until(lambda: self.running("s_good"), "the task runs")

        self.replace_daemon("h1", BIN)
        remedy = wait_until(lambda: self.ignored("h1", '"s_good"'), "h1 warns")[0]["Remedy"]
        self.docker(*deploy, input=stack)
        self.assertEqual(self.running("s_good"), first)
        self.docker(*shlex.split(remedy.split("`")[1])[1:])
        wait_until(lambda: self.ignored("h1", "node h2 runs an older shoald"), "h1 names h2")

        self.replace_daemon("h2", BIN)
        wait_until(lambda: self.ignored("h2", '"s_good.1'), "h2 warns of the task of 0.2.0")
        self.assertIn("tick", self.docker("logs", "plain", host="h2").stdout)
        for service in ("s_good", "s_typo"):
            self.docker("service", "update", "--force", service)
            self.assertIn("tick", self.docker("service", "logs", service).stdout)
        self.assertTrue(server.recv(9000).endswith(b": tick\n"))
        wait_until(lambda: not self.ignored("h1", '"s_good"'), "the service's warning is gone")
        wait_until(lambda: not self.ignored("h2", '"s_good.1'), "the task's warning is gone")
        self.assertTrue(self.ignored("h1", '"s_typo"'))


if __name__ == "__main__":
    main()
