#!/usr/bin/env python3
"""A restored cluster asks its nodes before it starts a stable slot or reuses an address, and it
keeps the endpoints that its backup lacks."""
import re
import shlex
import time

import search_path  # noqa: F401
from containers import main
from lab import slow, wait_until
from slots import SlotsTest
from workload import Workload

CODE = "recovery-waiting"
MOVED = "h2-opens h2-closes h3-opens"


class RestoredTest(SlotsTest):
    HOSTS = 3

    def back_up(self):
        self.shoal("backup", self.files / "backup")

    def restore(self):
        """The only manager becomes a new node, so its former node never reports."""
        self.shoal("leave", "--force")
        self.shoal("restore", self.files / "backup", "--advertise-addr",
                   self.lab.env("h1")["ADDRESS"])

    def move_to_h3(self):
        self.shoal("node", "update", "--availability", "pause", "h1")
        self.shoal("node", "update", "--availability", "active", "h3")
        self.shoal("node", "update", "--availability", "drain", "h2")
        self.follow(self.warning("slot-waiting"))
        self.wait_for_journal(MOVED)

    def cause(self):
        return "".join(warning["Cause"] for warning in
                       self.lab.json("h1", "status", "--json")["Health"] if warning["Code"] == CODE)

    def remove_the_former_manager(self):
        wait_until(lambda: re.search("on node h1(,|$)", self.cause()), "the others report", 60)
        self.lab.on("h1", *shlex.split(re.search("`(.*?)`", self.warning(CODE))[1]))

    def assert_it_still_waits(self, journal):
        wait_until(lambda: "may still run" in self.shoal("service", "ps", "--no-trunc", "db"),
                   "the new task says why it waits", 60)
        time.sleep(2)  # A task that was told to start would have written by now.
        self.assertEqual(self.journal(), journal)


class MovedSlot(RestoredTest):
    def test_it_starts_after_the_former_manager_is_removed_and_the_newer_task_has_stopped(self):
        self.shoal("node", "update", "--availability", "pause", "h3")
        self.database("--label", "shoal.stable=true", linger=10)
        self.back_up()
        self.move_to_h3()
        self.restore()
        self.remove_the_former_manager()
        wait_until(lambda: "h3 is still stopping" in self.cause(), "the warning names h3")
        self.wait_for_journal(MOVED + " h3-closes h2-opens")
        wait_until(lambda: not self.cause(), "the warning has cleared")


class MovedData(RestoredTest):
    def test_the_record_follows_the_mark_of_a_move_that_the_backup_lacks(self):
        self.shoal("node", "update", "--availability", "pause", "h3")
        self.database(linger=0)
        self.shoal("service", "exec", "db", "touch", "/data/rows")
        self.back_up()
        self.availability("h3", "active")
        self.shoal("service", "move", "db", "h3")
        self.wait_for_journal(MOVED)
        self.restore()
        self.remove_the_former_manager()
        self.availability("h3", "active")
        self.wait_for_journal(MOVED + " h3-closes h3-opens")
        self.assertEqual(self.shoal("volume", "ls", "--all-nodes", "--format",
                                    "{{.Name}} {{.Node}} {{.State}}").splitlines()[0],
                         "data h2 outdated")


class ReleasedData(RestoredTest):
    @slow
    def test_the_record_follows_a_release_that_the_backup_lacks(self):
        self.shoal("node", "update", "--availability", "pause", "h3")
        self.database(linger=0)
        self.shoal("service", "exec", "db", "touch", "/data/old")
        self.back_up()
        self.move_to_h3()
        self.shoal("service", "exec", "db", "touch", "/data/new")
        wait_until(lambda: "outdated" in self.shoal("volume", "ls", "--all-nodes"), "h2 has a mark")
        self.restore()
        self.remove_the_former_manager()
        self.availability("h3", "active")
        self.wait_for_journal(MOVED + " h3-closes h3-opens")


class NewerHost(RestoredTest):
    def test_the_slot_waits_through_a_restart_until_it_is_released(self):
        self.lab.shoal("h3", "leave")
        self.shoal("node", "rm", "--force", "h3")
        self.database("--label", "shoal.stable=true", linger=0)
        self.back_up()
        self.lab.shoal("h3", "join", "--token", self.shoal("join-token", "-q", "worker").strip(),
                       self.lab.env("h1")["ADDRESS"])
        self.move_to_h3()
        self.restore()
        self.remove_the_former_manager()
        self.lab("restart", "h1")
        wait_until(lambda: "on host h3, which joined after" in self.cause(), "h3 is awaited", 60)
        self.assert_it_still_waits(MOVED)
        remedy = self.warning(CODE)
        self.lab.on("h3", *shlex.split(re.search("`(.*?)` on h3", remedy)[1]))
        self.assertEqual(self.lab.shoal("h3", "ps", "-q").stdout, "")
        self.assertIn("data", self.volumes("h3"))
        self.follow(remedy)
        wait_until(lambda: self.journal().endswith("h2-opens"), "the slot starts")


class Addresses(RestoredTest):
    def endpoints(self):
        return {row["Name"]: (row["ID"], row["Addresses"])
                for row in self.lab.json("h1", "endpoint", "ls", "small", "--json")}

    def test_newer_endpoints_stay_and_no_live_address_is_allocated_again(self):
        self.shoal("network", "create", "-d", "overlay", "--attachable", "--subnet",
                   "10.67.0.0/28", "small")
        self.back_up()
        near = Workload(self, "h2", "near").attach("small")
        far = Workload(self, "h3", "far").attach("small")
        self.shoal("service", "create", "--no-resolve-image", "--name", "late", "--network",
                   "small", "--constraint", "node.hostname==h3", "--update-monitor", "100ms",
                   "--stop-grace-period", "1s", "busybox", "sleep", "999")
        near.wait_for_name("far", [far.ip4()])
        before = self.endpoints()
        self.assertEqual(len(before), 4)
        self.lab("cut", "h3")
        self.restore()
        wait_until(lambda: self.endpoints().get("near") == before["near"], "near is adopted", 60)

        # These are all of the subnet's 13 addresses that are not in use.
        others = [Workload(self, "h2", f"new{i}").attach("small") for i in range(9)]
        live = {addresses.split("/")[0] for _, addresses in before.values()}
        self.assertEqual(live & {other.ip4() for other in others}, set())
        others[0].wait_to_reach(near.ip4())

        self.lab("heal")
        wait_until(lambda: self.endpoints().get("far") == before["far"], "far is adopted", 60)
        others[0].wait_for_name("far", [far.ip4()])
        others[0].wait_to_reach(far.ip4())


if __name__ == "__main__":
    main()
