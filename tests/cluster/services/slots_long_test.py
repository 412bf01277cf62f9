#!/usr/bin/env python3
"""A slot has one task at a time, and stays with its data, when tasks, nodes and managers fail."""
import os
import signal

import search_path  # noqa: F401
from containers import main
from lab import wait_until
from slots import SlotsTest

STABLE = ("--label", "shoal.stable=true")
RESTARTED = "h2-opens h2-closes h2-opens"


class Failures(SlotsTest):
    def test_an_unhealthy_task_exits_before_its_replacement_starts(self):
        self.database("--health-cmd", "! rm /shared/sick", "--health-interval", "300ms",
                      "--health-retries", "1", linger=4)
        (self.shared / "sick").touch()
        self.wait_for_journal(RESTARTED)
        self.assertIn("unhealthy", self.shoal("service", "ps", "--no-trunc", "db"))

    def test_scaling_down_and_up_keeps_the_order_the_node_and_the_address(self):
        address = self.database(*STABLE)
        self.shoal("service", "scale", "-d", "db=0")
        self.shoal("service", "scale", "-d", "db=1")
        self.wait_for_journal(RESTARTED)
        self.shoal("service", "scale", "-d", "db=0")
        wait_until(lambda: not self.lab.shoal("h2", "ps", "-aq").stdout, "h2 has no container")
        self.assertEqual(self.shoal("service", "ps", "-q", "db"), "")
        self.shoal("service", "scale", "db=1")
        self.wait_for_journal(RESTARTED + " h2-closes h2-opens")
        self.assertEqual(self.reachable_address(), address)

    def test_a_stable_slot_waits_for_a_node_that_is_marked_down(self):
        address = self.database(*STABLE)
        self.lab("kill", "h2")
        self.addCleanup(self.lab, "start", "h2", check=False)
        self.warning("slot-waiting")
        self.assertEqual(self.journal(), "h2-opens")
        self.lab("start", "h2")
        states = ("service", "ps", "--format", "{{.DesiredState}}", "db")
        wait_until(lambda: self.shoal(*states).split() == ["Running"], "h2 keeps its task")
        self.assertEqual(self.reachable_address(), address)
        self.wait_for_no_warning()
        self.assertEqual(self.journal(), "h2-opens")

    def test_a_slot_without_a_label_waits_for_a_host_that_is_off(self):
        self.database(linger=0)
        server = self.lab.json("h2", "inspect", self.lab.shoal("h2", "ps", "-q").stdout.strip())
        self.lab("kill", "h2")
        self.addCleanup(self.lab, "start", "h2", check=False)
        os.kill(server[0]["State"]["Pid"], signal.SIGTERM)
        self.warning("slot-waiting")
        self.assertEqual(self.journal(), "h2-opens h2-closes")
        self.lab("start", "h2")
        self.wait_for_journal(RESTARTED)
        self.wait_for_no_warning()


class Prune(SlotsTest):
    def test_a_needed_volume_stays_until_it_is_removed_by_name(self):
        def on_h2(*arguments):
            return self.lab.shoal("h2", "volume", *arguments)

        def anonymous():
            return on_h2("create", "--label", "com.docker.volume.anonymous=").stdout.strip()
        node = self.shoal("node", "inspect", "-f", "{{.ID}}", "h2").strip()
        adopted = anonymous()
        needed = ["h2-1", adopted]
        self.idle_database("{{.Node.Hostname}}-{{.Task.Slot}}")
        self.shoal("service", "update", "-q", "--label-add", f"shoal.data-nodes=1={node}",
                   "--mount-add", f"src={adopted},dst=/adopted", "--replicas", "1", "db")
        self.idle_database()
        self.availability("h2", "drain")
        self.shoal("service", "scale", "-d", "db=1")
        self.warning("slot-waiting")
        for flag in ("-f", ""):
            on_h2("create", "junk")
            self.assertEqual(self.prune(flag).returncode, 0)
            self.assertEqual(self.volumes("h2"), needed)

        self.lab("kill", "h1")
        self.lab("restart", "h2")
        anonymous()
        kept = self.prune("-f")
        self.assertEqual(kept.returncode, 0)
        self.assertIn("`shoal volume rm NAME`", kept.stderr)
        self.lab.shoal("h2", "system", "prune", "-f", "--volumes",
                       "--filter", "label=com.docker.volume.anonymous")
        self.assertEqual(self.volumes("h2"), needed)
        on_h2("rm", *needed)
        self.lab("restart", "h2")
        self.lab("start", "h1")
        wait_until(lambda: "h1-1" in self.volumes("h1"), "the slot starts on h1", deadline=60)
        self.wait_for_no_warning()


class Restore(SlotsTest):
    def test_a_replacement_waits_for_a_task_that_the_backup_lacks(self):
        address = self.database(*STABLE, linger=4)
        backup = self.files / "backup"
        self.shoal("backup", backup)
        self.shoal("service", "update", "--force", "db")
        self.wait_for_journal(RESTARTED)
        former = self.shoal("node", "inspect", "-f", "{{.ID}}", "self").strip()
        self.shoal("leave", "--force")
        self.shoal("restore", backup, "--advertise-addr", self.lab.env("h1")["ADDRESS"])
        self.shoal("node", "rm", "--force", former)
        self.wait_for_journal(RESTARTED + " h2-closes h2-opens")
        self.assertEqual(self.reachable_address(), address)


class Rejoin(SlotsTest):
    def test_a_released_slot_returns_to_a_host_that_has_joined_again(self):
        self.database(*STABLE)
        node = self.shoal("node", "inspect", "-f", "{{.ID}}", "h2").strip()
        self.lab.shoal("h2", "leave", "--force")
        self.shoal("node", "rm", "--force", node)
        wait_until(lambda: "h2 (removed from the cluster)" in self.error(), "the slot waits")
        self.lab.shoal("h2", "join", "--token", self.shoal("join-token", "-q", "worker").strip(),
                       self.lab.env("h1")["ADDRESS"])
        wait_until(lambda: "a new node has that hostname" in self.error(), "the slot sees h2")
        self.follow(self.warning("slot-waiting"))
        self.assertEqual(self.shoal("service", "ps", "--filter", "desired-state=running",
                                    "--format", "{{.Node}}", "db"), "h2\n")
        self.wait_for_no_warning()


if __name__ == "__main__":
    main()
