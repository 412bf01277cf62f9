#!/usr/bin/env python3
"""Ready means usable: a node without a session gets no tasks, and a down node's names are freed."""
import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from shop import ShopTest
from workload import Workload

SLEEPER = ("--network", "host", "--stop-grace-period", "1s", "--entrypoint", "sleep")


class CutOff(ShopTest):
    CLEAR = True
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h1", "update", "--dispatcher-heartbeat", "1s")

    def node(self):
        return self.lab.json("h1", "node", "inspect", "h2")[0]

    def codes(self):
        return {warning["Code"] for warning in self.node().get("Health", [])}

    def unblock(self):
        self.lab.on("h2", "nft", "delete table inet wall", check=False)

    @slow
    def test_a_node_that_cannot_hear_the_managers_gets_no_tasks(self):
        self.who("old", "-p", "8080:80", "--constraint", "node.hostname==h2")
        self.lab.on("h2", "nft", "table inet wall { chain input { type filter hook input "
                    "priority 0; tcp sport 2377 drop; }; }")
        self.addCleanup(self.unblock)
        self.service("new", "-d", "--replicas", "2", *SLEEPER, command=["1000"])
        wait_until(lambda: self.running("new") == ["h1", "h1"], "the unaccepted task has moved")
        self.assertEqual(self.node()["Status"]["State"], "down")
        self.assertIn("no session", self.node()["Status"]["Message"])
        self.assertIn("[no-session]", self.lab.shoal("h1", "node", "ls").stderr)
        wait_until(lambda: "h2 (no-session)" in self.lab.shoal("h1", "status").stdout,
                   "the manager's status names the node")
        self.assertEqual(self.asked("h1")[1], "h2-1")

        self.unblock()
        wait_until(lambda: self.node()["Status"]["State"] == "ready", "h2 is back")
        self.assertNotIn("no-session", self.codes())
        states = ("service", "ps", "--format", '{{index (split .CurrentState " ") 0}}', "new")
        wait_until(lambda: sorted(self.lab.shoal("h1", *states).stdout.split()) ==
                   ["Running", "Running", "Shutdown"], "h2 has given up the task that moved")
        self.assertEqual(len(self.lab.shoal("h2", "ps", "-q").stdout.split()), 1)
        self.assertEqual(self.running("old"), ["h2"])

    def test_a_name_and_an_address_on_a_down_node_can_be_freed(self):
        self.network("shop", "--subnet", "10.77.0.0/24")
        old = Workload(self, "h2", "db").attach("shop", "--ip", "10.77.0.9")
        new = Workload(self, "h1", "db")
        release = ("network", "disconnect", "--force", "shop", "db")
        self.assertIn("not down", self.lab.shoal("h1", *release, check=False).stderr)
        self.lab("kill", "h2")
        self.addCleanup(self.lab, "start", "h2")
        wait_until(lambda: self.node()["Status"]["State"] == "down", "h2 is down")
        for flags in (("--name", "db"), ("--name", "other", "--ip", "10.77.0.9")):
            refused = self.lab.shoal("h1", "attach", "shop", "--netns", new.netns, *flags,
                                     check=False)
            self.assertIn("`shoal " + " ".join(release) + "`", refused.stderr)
        self.lab.shoal("h1", *release)
        old.endpoints.clear()
        self.assertEqual(new.attach("shop", "--ip", "10.77.0.9").ip4(), "10.77.0.9")
        self.lab("start", "h2")
        wait_until(lambda: not self.lab.endpoint_names("h2", "shop"), "h2 has removed its endpoint")

    def test_the_managers_show_a_warning_of_a_worker_until_it_clears(self):
        self.containerd.end()
        try:
            self.service("stuck", "-d", "--constraint", "node.hostname==h2", "--restart-delay",
                         "1s", *SLEEPER, command=["1000"])
            wait_until(lambda: "containerd-unreachable" in self.codes(), "the leader has it")
            wait_until(lambda: "containerd" in self.node()["Status"]["Message"], "it is stored")
        finally:
            self.containerd.start()
        wait_until(lambda: "containerd-unreachable" not in self.codes(), "the warning clears")
        wait_until(lambda: self.running("stuck") == ["h2"], "the task runs")


if __name__ == "__main__":
    main()
