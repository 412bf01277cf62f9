#!/usr/bin/env python3
"""A node that the leader does not hear keeps its tasks while another witness answers for it."""
import contextlib
import os
import signal
import time

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from shop import ShopTest
from workload import Workload

HEARTBEAT_SECONDS = 2


class Witnesses(ShopTest):
    CLEAR = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.shoal("h1", "update", "--dispatcher-heartbeat", f"{HEARTBEAT_SECONDS}s")

    def setUp(self):
        super().setUp()
        self.network("shop", "--opt", "encrypted")
        self.who("web", "--network", "shop", "-p", "8080:80", "--stop-grace-period", "1s",
                 "--constraint", "node.hostname==h3")
        self.task = self.wanted()

    def wanted(self):
        return self.lab.shoal("h1", "service", "ps", "-q", "--filter", "desired-state=running",
                              "web").stdout

    def wait_for_status(self, text):
        def message():
            return self.lab.json("h1", "node", "inspect", "h3")[0]["Status"].get("Message", "")

        wait_until(lambda: text in message(), f"the status of h3 says {text!r}")

    def assert_kept(self):
        time.sleep(4 * HEARTBEAT_SECONDS)  # Any single piece of evidence has expired by then.
        self.assertEqual(self.wanted(), self.task)
        self.assertEqual(self.asked("h2")[1], "h3-1")

    def signal_daemon(self, number):
        os.kill(int(self.lab.env("h3")["PID"]), number)

    @contextlib.contextmanager
    def hung(self):
        self.signal_daemon(signal.SIGSTOP)
        try:
            yield
        finally:
            self.signal_daemon(signal.SIGCONT)

    def cut_from(self, *hosts):
        rules = "; ".join(f"ip saddr {self.addresses[host]} drop" for host in hosts)
        self.lab.on("h1", "nft", "table inet wall { chain input { type filter hook input "
                    f"priority 0; {rules}; }}; }}")
        self.addCleanup(self.lab.on, "h1", "nft", "delete table inet wall", check=False)

    def test_another_node_answers_for_a_node_and_for_its_data_plane(self):
        self.cut_from("h3")
        self.wait_for_status("still gossips")
        with self.hung():
            self.wait_for_status("kept until")
            self.assert_kept()
            os.kill(int(self.lab.env("h3")["DATA_PLANE"]), signal.SIGKILL)
            self.wait_for_status("no heartbeat")
            wait_until(lambda: self.wanted() != self.task, "the task is replaced")

    def test_the_data_plane_answers_for_a_hung_daemon_that_gossip_has_given_up(self):
        client = Workload(self, "h2", "client").attach("shop")
        wait_until(lambda: client.resolve("tasks.web"), "h2 knows the task")
        failures = self.lab.log("h2", 100_000).count("state=failed")
        with self.hung():
            self.wait_for_status("kept until")
            wait_until(lambda: self.lab.log("h2", 100_000).count("state=failed") > failures,
                       "gossip marks h3 failed", deadline=150)
            self.assert_kept()
            self.assertEqual(len(client.resolve("tasks.web")), 1)
        super().setUp()
        self.assert_kept()


if __name__ == "__main__":
    main()
