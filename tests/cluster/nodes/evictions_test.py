#!/usr/bin/env python3
"""The leader holds the tasks of nodes that fall silent together, and a node keeps what it had."""
import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from shop import ShopTest

SLEEPER = ("--network", "host", "--stop-grace-period", "0s", "--entrypoint", "sleep")
WORKERS = ("h2", "h3", "h4")


class Evictions(ShopTest):
    HOSTS = 4

    def shoal(self, *arguments, check=True):
        return self.lab.shoal("h1", *arguments, check=check)

    def held(self):
        nodes = self.lab.json("h1", "node", "inspect", *WORKERS)
        return [host for host, node in zip(WORKERS, nodes)
                if "eviction-held" in {warning["Code"] for warning in node.get("Health", [])}]

    def containers(self, host):
        return self.lab.shoal(host, "ps", "-q").stdout.split()

    def test_the_length_of_the_hold_is_checked(self):
        refused = self.shoal("update", "--eviction-hold", "13h", check=False)
        self.assertIn("invalid eviction hold: expected 0s to 12h", refused.stderr)

    @slow
    def test_a_hold_and_the_ways_to_end_it(self):
        self.shoal("update", "--dispatcher-heartbeat", "1s")
        self.service("agent", "--mode", "global", *SLEEPER, command=["1000"])
        before = {host: self.containers(host) for host in WORKERS}
        self.lab("cut", "h1")
        self.addCleanup(self.lab, "heal")
        wait_until(lambda: self.held() == list(WORKERS), "all workers are held")
        wait_until(lambda: "holds the tasks of 3" in self.shoal("status").stdout, "h1 warns")
        self.assertEqual(sorted(self.running("agent")), ["h1", *WORKERS])

        self.shoal("node", "update", "--availability", "drain", "h4")
        wait_until(lambda: self.held() == ["h2", "h3"], "the drain ends the hold for h4")
        self.shoal("update", "--eviction-hold", "0")
        wait_until(lambda: self.running("agent") == ["h1"], "the setting ends the hold")

        self.lab("heal")
        wait_until(lambda: sorted(self.running("agent")) == ["h1", "h2", "h3"], "both are kept")
        wait_until(lambda: not self.containers("h4"), "the drained node stops its task")
        for host in ("h2", "h3"):
            self.assertEqual(self.containers(host), before[host])


if __name__ == "__main__":
    main()
