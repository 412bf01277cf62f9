#!/usr/bin/env python3
"""Follows the remedies for faults of applications. causes_long_test.py plants many more."""
import json
import re
import tarfile

import search_path  # noqa: F401
from application_faults import CRASH, WEB
from containers import main
from docker_api import DockerTest
from lab import wait_until


class Applications(DockerTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h1", "network", "create", "net")

    def shoal(self, *arguments):
        return self.lab.shoal("h1", *arguments, check=False)

    def service(self, name, *arguments):
        self.addCleanup(self.shoal, "service", "rm", "-d", name)
        self.lab.shoal("h1", "service", "create", "--name", name, "--network", "net",
                       "--no-resolve-image", "--stop-grace-period", "1ms", "--update-monitor",
                       "1ms", *arguments)

    def follow_remedy(self, code, *path):
        def cause():
            return json.loads(self.shoal("why", "--json", *path).stdout)["Cause"]
        found = wait_until(cause, "why has a cause")
        self.assertEqual(found["Code"], code, found)
        self.lab.shoal("h1", *re.search("`shoal (.*?)`", found["Remedy"])[1].split())
        self.assertIsNone(cause())

    def test_a_stopped_server(self):
        self.container("client", "--network", "net", *WEB)
        self.container("server", "--network", "net", *WEB)
        wait_until(lambda: self.shoal("why", "client", "server:80").returncode == 0, "it listens")
        self.docker("kill", "-s", "STOP", "server")
        self.follow_remedy("accept-queue-stalled", "client", "server:80")

    def test_a_proxy_that_resolves_once(self):
        self.service("app", *WEB)
        self.service("proxy", "busybox", "sh", "-c",
                     "ip=$(nslookup -type=a app | awk '/^Address: /{print $2}'); echo $ip; "
                     "while :; do timeout 2 wget -qO- $ip; sleep 0.1; done")
        wait_until(lambda: "the page" in self.shoal("service", "logs", "proxy").stdout, "it works")
        self.shoal("service", "rm", "app")
        self.service("app", *WEB)
        self.follow_remedy("stale-address", "proxy", "app:80")

    def test_a_bug_report_omits_the_log_of_a_crash(self):
        self.service("crash", "-d", "--restart-condition", "none", *CRASH)
        wait_until(lambda: "Log: no database at 6543" in self.shoal("doctor").stdout, "a quote")
        self.lab.shoal("h1", "bugreport", "-o", self.files / "report.tar.gz")
        with tarfile.open(self.files / "report.tar.gz") as report:
            text = b"".join(report.extractfile(each).read() for each in report if each.isfile())
        self.assertIn(b"task-failing", text)
        self.assertNotRegex(text, b"Log: |at 6543")


if __name__ == "__main__":
    main()
