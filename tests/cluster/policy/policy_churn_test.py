#!/usr/bin/env python3
"""A policy holds through rolling updates, address reuse and daemon kills.

`api` may reach `db`, and `blog` may not. Each of their tasks tries from its first instant.
"""
from concurrent.futures import ThreadPoolExecutor

import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from shop import ShopTest

# Appends "ADDRESS RESULT" to /log/SERVICE for each request, which may take $1 seconds.
CLIENT = """trap 'stop=1' TERM
own=$(ip -o -4 address show eth0 | awk '{print $4}')
while [ -z "$stop" ]; do
  result=failed
  timeout $1 wget -qO- http://db:5432/alive 2>>/log/$0.errors && result=answered
  echo "$own $result" >>/log/$0
  sleep 0.05
done"""
HEALTHY = ("--health-cmd", "wget -qO- http://127.0.0.1:5432/alive", "--health-interval", "500ms")
ROLLING = ("--network", "tight", "--update-order", "start-first", "--update-monitor", "1s")


class Churn(ShopTest):
    def setUp(self):
        super().setUp()
        # So few addresses are free that the quarantine cannot keep them from being reused.
        self.lab.shoal("h1", "network", "create", "-d", "overlay", "--subnet", "10.9.0.0/28",
                       "tight")
        self.addCleanup(wait_until, lambda: not any(
            self.lab.shoal(host, "ps", "-aq").stdout for host in self.hosts), "the tasks are gone")
        self.addCleanup(self.lab.shoal, "h1", "network", "rm", "tight")
        self.logs = self.files / self.id()
        self.logs.mkdir()
        self.service("db", *ROLLING, *HEALTHY, "--constraint", "node.hostname==h2", "--label",
                     "shoal.allow.in=api:5432", command=["db"])
        for name, seconds in (("api", 20), ("blog", 1)):
            self.service(name, *ROLLING, "--replicas", 3, "--entrypoint", "sh", "--mount",
                         f"type=bind,src={self.logs},dst=/log",
                         command=["-c", CLIENT, name, seconds])

    def results(self, name):
        return [line.split() for line in (self.logs / name).read_text().splitlines()]

    def addresses_of(self, name):
        return {address for address, _ in self.results(name)}

    def assert_addresses_were_reused(self):
        self.assertTrue(self.addresses_of("api") & self.addresses_of("blog"))

    def update(self, name):
        self.lab.on("h1", "shoal", "service", "update", "--force", name, timeout=180)

    def wait_for_requests(self):
        for name in ("api", "blog"):
            count = len(self.results(name)) + 6
            wait_until(lambda: len(self.results(name)) >= count, f"{name} sends requests")

    def crash(self, host):
        self.lab("kill", "--daemon-only", host)
        self.wait_for_requests()
        self.lab("start", host)

    def assert_policy_held(self):
        self.wait_for_requests()
        self.assertEqual([each for each in self.results("api") if each[1] != "answered"], [],
                         (self.logs / "api.errors").read_text())
        self.assertEqual([each for each in self.results("blog") if each[1] != "failed"], [])
        # TCP repeats a dropped SYN, so only the records show that an allowed client was early.
        denied = wait_until(lambda: "blog" in (shown := self.lab.shoal(
            "h1", "flows", "--denied", "db").stdout) and shown, "flows shows the denials")
        self.assertNotIn("api", denied)

    def test_updates_reuse_addresses(self):
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.update, ("api", "blog")))
        self.crash("h2")
        self.update("blog")
        self.assert_addresses_were_reused()
        self.assert_policy_held()

    @slow
    def test_daemons_are_killed_during_updates(self):
        for host in ("h2", "h3", "h2", "h1", "h2"):
            for name in ("api", "blog", "db"):
                self.lab.shoal("h1", "service", "update", "-d", "--force", name)
            self.crash(host)
            for name in ("api", "blog", "db"):
                wait_until(lambda: self.lab.shoal(
                    "h1", "service", "inspect", "--format", "{{.UpdateStatus.State}}",
                    name).stdout == "completed\n", f"the update of {name} completes", 180)
        self.assert_addresses_were_reused()
        self.assert_policy_held()


if __name__ == "__main__":
    main()
