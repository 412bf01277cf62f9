#!/usr/bin/env python3
"""Tasks at a shutdown of their host: load balancing, replacements, and missing daemons."""
import search_path  # noqa: F401
from containers import main
from host_shutdown import ShutdownTest, saves_on
from idle_clock import IdleClock, daemons
from lab import wait_until

TIMED_OUT = "no leader confirmed"
# The server closes its port at the stop signal, and its task lives three seconds longer.
SERVER = ("sh", "-c", "hostname >/www/index.html; httpd -f -h /www & "
                      "trap 'kill $!; sleep 3; exit 0' TERM; wait")
CLIENT = "echo ready; while :; do timeout 5 wget -qO- web || echo failed; sleep 0.05; done"


class Tasks(ShutdownTest):
    HOSTS = 2

    def create(self, name, *words):
        self.lab.shoal("h1", "service", "create", "--name", name, "--no-resolve-image",
                       "--restart-delay", "100ms", *words)
        self.addCleanup(wait_until, lambda: not self.running() + self.running("h2"), "tasks end")
        self.addCleanup(self.lab.shoal, "h1", "service", "rm", "-d", name)

    def create_on_h2(self):
        """The service's task exits with 0, which would not restart it in the normal case."""
        self.create("db", "--constraint", "node.hostname==h2", "--restart-condition", "on-failure",
                    "busybox", *saves_on("TERM"))
        task, = self.running("h2")
        wait_until(lambda: self.log_of(task, "h2"), "the task is ready")
        return task

    def assert_replaced(self, task):
        wait_until(lambda: self.running("h2") not in ([], [task]), "a new task runs on h2")
        self.assertEqual(self.log_of(task, "h2"), ["ready", "saving", "saved"])
        self.assertEqual(self.state(task, "h2")["ExitCode"], 0)

    def test_no_connection_fails_and_a_global_task_returns(self):
        self.create("web", "--mode", "global", "--network", self.network("front"), "--hostname",
                    "{{.Node.Hostname}}", "busybox", *SERVER)
        self.run_container("client", "--network", "front", "busybox", "sh", "-c", CLIENT)
        wait_until(lambda: {"h1", "h2"} <= set(self.log_of("client")), "both tasks answer")
        before = len(self.log_of("client"))
        self.assertNotIn(TIMED_OUT, self.shut_down("h2"))
        stopped = len(self.log_of("client"))
        wait_until(lambda: len(self.log_of("client")) > stopped + 20, "the client goes on")
        self.assertNotIn("failed", self.log_of("client")[before:])
        self.assertEqual(self.running("h2"), [])
        self.assertIn("host-shutting-down", self.lab.shoal("h1", "doctor", check=False).stdout)
        self.boot("h2")
        wait_until(lambda: "h2" in self.log_of("client")[stopped:], "h2 answers again")

    def test_a_replica_moves_only_after_it_has_exited(self):
        self.lab.shoal("h1", "node", "update", "--availability", "pause", "h1")
        self.create("db", "busybox", *saves_on("TERM", seconds=4))
        self.lab.shoal("h1", "node", "update", "--availability", "active", "h1")
        old, = self.running("h2")
        wait_until(lambda: self.log_of(old, "h2"), "the task is ready")
        self.shut_down("h2")
        new, = wait_until(self.running, "the replacement runs on h1")
        self.assertLess(self.state(old, "h2")["FinishedAt"], self.state(new)["StartedAt"])
        self.assertEqual(self.log_of(old, "h2"), ["ready", "saving", "saved"])

    def test_without_a_manager_the_wait_is_bounded(self):
        task = self.create_on_h2()
        self.lab("stop", "h1")
        self.addCleanup(self.lab, "start", "h1")
        with IdleClock(daemons(self.lab, "h2")) as clock:
            self.assertIn(TIMED_OUT, self.shut_down("h2"))
        self.assertLess(clock.seconds(), 30)
        self.boot("h2")
        self.lab("start", "h1")
        self.assert_replaced(task)

    def test_without_the_daemon(self):
        task = self.create_on_h2()
        self.lab("kill", "h2")
        self.assertNotIn(TIMED_OUT, self.shut_down("h2"))
        self.boot("h2")
        self.assert_replaced(task)


if __name__ == "__main__":
    main()
