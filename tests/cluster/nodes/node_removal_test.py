#!/usr/bin/env python3
"""A removed node stops its tasks and keeps their volumes. A node that is only unknown does not."""
import search_path  # noqa: F401
from clocks import DAY, Clocks
from containers import main
from lab import slow, wait_until
from slots import SlotsTest


class RemovalTest(SlotsTest):
    def on_h2(self, *arguments):
        return self.lab.shoal("h2", *arguments).stdout

    def start_database(self):
        self.database("--mount", "target=/anonymous", "--label", "shoal.stable=false", linger=0)
        self.volumes = self.on_h2("volume", "ls", "-q")
        self.assertEqual(len(self.volumes.split()), 2)

    def join(self):
        self.on_h2("join", "--token", self.shoal("join-token", "-q", "worker").strip(),
                   self.lab.env("h1")["ADDRESS"])

    def remove_node(self):
        self.shoal("node", "rm", "--force", "h2")
        wait_until(lambda: "h1-opens" in self.journal(), "the replacement starts")

    def assert_task_stops(self):
        wait_until(lambda: "h2-closes" in self.journal(), "the task gets its stop signal", 60)
        wait_until(lambda: not self.on_h2("ps", "-aqf", "name=db"), "its container is removed")
        self.assertIn("it stops its tasks", self.on_h2("status"))
        self.on_h2("leave", "--force")
        self.join()
        self.assertEqual(self.on_h2("volume", "ls", "-q"), self.volumes)


class Connected(RemovalTest):
    def test_only_the_tasks_stop(self):
        self.start_database()
        own = self.on_h2("run", "-d", "--network", "none", "busybox", "sleep", "999")
        self.remove_node()
        self.assert_task_stops()
        self.assertEqual(self.on_h2("ps", "-q", "--no-trunc"), own)


@slow
class JoinedAgain(RemovalTest):
    def test_the_name_means_the_new_node_except_for_a_removal(self):
        self.on_h2("leave")
        self.join()
        wait_until(lambda: "h2 Down" in self.shoal("node", "ls", "--format",
                                                   "{{.Hostname}} {{.Status}}"), "h2 has left", 60)
        self.assertEqual(self.shoal("node", "inspect", "-f", "{{.ID}}", "h2"),
                         self.on_h2("node", "inspect", "-f", "{{.ID}}", "self"))
        wait_until(lambda: self.lab.shoal("h1", "ps", "--node", "h2"), "the new node answers")
        refused = self.lab.shoal("h1", "node", "rm", "--force", "h2", check=False)
        self.assertRegex(refused.stderr, r"is ambiguous: .* \(down\)")


@slow
class CutOff(RemovalTest):
    def test_the_tasks_stop_when_the_network_returns(self):
        self.start_database()
        self.lab("cut", "h2")
        self.remove_node()
        wait_until(lambda: "no manager" in self.on_h2("status"), "h2 has lost its session", 60)
        self.assertNotIn("h2-closes", self.journal())
        self.lab("heal")
        self.assert_task_stops()


@slow
class DaemonDown(RemovalTest):
    def test_the_tasks_stop_when_the_daemon_returns(self):
        self.start_database()
        self.lab("kill", "--daemon-only", "h2")
        self.remove_node()
        self.lab("start", "h2")
        self.assert_task_stops()


@slow
class SeveralManagers(RemovalTest):
    HOSTS = 3
    MANAGERS = 3

    def test_a_later_leader_stops_the_tasks_of_a_former_manager(self):
        self.availability("h3", "pause")
        self.start_database()
        self.shoal("node", "demote", "h2")
        wait_until(lambda: self.lab.json("h1", "raft", "status", "--json")["Voters"] == 2,
                   "h2 is a worker")
        self.lab("kill", "--daemon-only", "h2")
        self.remove_node()
        self.lab("restart", "h1")
        self.lab("restart", "h3")
        self.lab("start", "h2")
        self.assert_task_stops()


@slow
class ExpiredCertificate(RemovalTest):
    def test_a_rejected_certificate_stops_nothing(self):
        clocks = Clocks(self.lab, self.hosts)
        self.addClassCleanup(clocks.close)
        self.start_database()
        self.lab("kill", "--daemon-only", "h2")
        self.lab("restart", "h1")
        clocks.set(500 * DAY)  # A certificate lasts 90 days, and can be recovered for 365 more.
        self.lab("start", "h2")
        wait_until(lambda: "grace period" in self.on_h2("status"), "h2 is rejected", 60)
        self.on_h2("exec", self.on_h2("ps", "-q").strip(), "true")
        self.assertNotIn("h2-closes", self.journal())
        self.on_h2("leave", "--force")


@slow
class Unknown(RemovalTest):
    def test_a_restore_that_does_not_know_the_node_stops_nothing(self):
        self.on_h2("leave")
        self.shoal("node", "rm", "--force", "h2")
        self.shoal("backup", self.files / "backup")
        self.join()
        self.start_database()
        self.shoal("leave", "--force")
        self.shoal("restore", self.files / "backup", "--advertise-addr",
                   self.lab.env("h1")["ADDRESS"])
        self.shoal("network", "create", "-d", "overlay", "back")  # The clean-up removes it.
        wait_until(lambda: "its tasks keep running" in self.on_h2("status"), "h2 is rejected", 60)
        self.on_h2("exec", self.on_h2("ps", "-q").strip(), "true")
        self.assertEqual(self.journal(), "h2-opens")
        self.on_h2("leave", "--force")
        self.assertEqual(self.on_h2("ps", "-q"), "")


if __name__ == "__main__":
    main()
