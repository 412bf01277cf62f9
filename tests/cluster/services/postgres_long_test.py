#!/usr/bin/env python3
"""Real PostgreSQL keeps every acknowledged row through drains, crashes, damage and recoveries.

A client writes over the overlay all the time. Each test is one step, and can run alone.
"""
import errno
import os
import re
import shutil
import signal
import sys
from pathlib import Path

import search_path  # noqa: F401
import postgres
import transcripts
from debian_images import POSTGRES_UID
from lab import wait_until
from postgres_cluster import SERVICE, PostgresCluster


class SharedStorage(PostgresCluster):
    @classmethod
    def stack(cls):
        """The volume is the same directory on all hosts, which only the label can say."""
        shared = cls.files / "shared"
        shared.mkdir(mode=0o700)
        os.chown(shared, POSTGRES_UID, POSTGRES_UID)
        movable = super().stack(stable="false")
        return movable + f"    driver_opts: {{type: none, o: bind, device: {shared}}}\n"

    def test_drain(self):
        earlier = self.witness.starts()
        self.set_availability("drain", "h3")
        self.assertEqual(self.wait_for_start(earlier), "start")
        self.assert_no_row_is_lost("h1")
        self.assertEqual(self.servers("h3"), [])


class LocalVolume(PostgresCluster, transcripts.TranscriptTest):
    JOIN = True

    def assert_slot_waits(self):
        def waits():
            self.assertLessEqual(set(self.tasks("{{.Node}}")), {"h3", ""})
            return any("slot waits for node h3" in error for error in self.tasks("{{.Error}}"))
        self.wait(waits, "the slot waits for h3")

    def wait_until_kept(self):
        self.wait(lambda: "Running Running" in
                  self.tasks('{{.DesiredState}} {{index (split .CurrentState " ") 0}}'),
                  "h3 keeps its task")

    def promote_when_workers(self, manager, *hosts):
        for host in hosts:
            self.wait(lambda h=host: self.lab.shoal(
                h, "status", "--format", "{{.Membership}} {{.Role}}").stdout == "active worker\n",
                f"{host} is a worker of {manager}")
        self.lab.shoal(manager, "node", "promote", *hosts)

    def test_update_and_rollback(self):
        for change in (("update", "--env-add", "TZ=UTC"), ("rollback",)):
            earlier = self.witness.starts()
            self.lab.shoal("h1", "service", *change, "--detach", SERVICE)
            self.assertEqual(self.wait_for_start(earlier), "start")
            self.assert_safe()

    def test_drain(self):
        earlier = self.witness.starts()
        self.set_availability("drain", "h3")
        self.assert_slot_waits()
        self.assertEqual(self.servers("h3"), [])
        self.set_availability("active", "h3")
        self.assertEqual(self.wait_for_start(earlier), "start")
        self.assert_safe()

    def test_task_crash(self):
        earlier = self.witness.starts()
        self.crash_server()
        self.assertEqual(self.wait_for_start(earlier), "recovery")
        self.assert_safe()

    def test_daemon_kills(self):
        earlier = self.witness.starts()
        for hosts in ("h3", "all"):
            self.lab("kill", hosts)
            self.lab("start", hosts)
            self.assert_safe()
        self.assertEqual(self.witness.starts(), earlier)

    def test_daemon_kill_during_an_update(self):
        earlier = self.witness.starts()
        errors = len(self.witness.errors())
        self.lab.shoal("h1", "service", "update", "--force", "--detach", SERVICE)
        self.wait(lambda: self.witness.errors()[errors:], "the server is being stopped")
        self.lab("kill", "all")
        self.lab("start", "all")
        self.wait_for_start(earlier)
        self.assert_safe()

    def test_node_marked_down(self):
        earlier = self.witness.starts()
        self.lab("kill", "h3")
        self.assert_slot_waits()
        self.lab("start", "h3")
        self.wait_until_kept()
        self.assert_safe()
        self.assertEqual(self.witness.starts(), earlier)

    def test_node_marked_down_after_the_server_died_too(self):
        server = self.server_pid()
        self.lab("kill", "h3")
        os.kill(server, signal.SIGKILL)
        self.assert_slot_waits()
        self.lab("start", "h3")
        self.assert_safe()

    def test_full_disk(self):
        """The server crashes and the daemon restarts while neither can write."""
        ballast = self.disk / "ballast"
        server, errors = self.server_pid(), len(self.witness.errors())
        with open(ballast, "wb", buffering=0) as file:
            def fill():
                with self.assertRaises(OSError) as full:
                    while True:
                        file.write(bytes(1 << 20))
                self.assertEqual(full.exception.errno, errno.ENOSPC)
                return True

            self.wait(lambda: fill() and any("No space left" in line
                                             for line in self.witness.errors()[errors:]),
                      "the server refuses a row")
            known = set(self.tasks("{{.ID}}"))
            os.kill(server, signal.SIGKILL)
            self.wait(lambda: fill() and any(
                task not in known and state in ("Starting", "Running", "Failed", "Rejected")
                for task, state, *_ in map(str.split, self.tasks("{{.ID}} {{.CurrentState}}"))),
                "h3 tries a new task")
            self.lab("kill", "h3")
            fill()
            self.lab("start", "h3", check=False)
        ballast.unlink()
        self.lab("start", "h3")
        self.assert_safe()

    def test_volume_backup_and_restore_as_in_the_manual(self):
        stop, back_up, restore, start = postgres.blocks_of_the_manual(
            "Back up and restore a volume")
        self.exports["h3"] = f"cd {self.files}\n"
        earlier = self.witness.starts()
        self.follow(stop + back_up)
        data = self.lab.json("h3", "volume", "inspect", "shop_data")[0]["Mountpoint"]
        shutil.rmtree(Path(data, "base"))
        self.follow(restore + start)
        self.assertEqual(self.wait_for_start(earlier), "start")
        self.assert_safe()

    def test_cluster_backup_and_restore(self):
        """The only manager loses its state, and its backup is older than the running task."""
        self.lab.shoal("h1", "node", "demote", "h2", "h3")
        backup = self.files / "cluster.bak"
        self.lab.shoal("h1", "backup", backup)
        earlier = self.witness.starts()
        self.lab.shoal("h1", "service", "update", "--force", "--detach", SERVICE)
        self.wait_for_start(earlier)
        self.assert_no_row_is_lost("h3")

        lost = self.lab.json("h1", "node", "inspect", "self")[0]["ID"]
        environment = self.lab.env("h1")
        self.lab("kill", "h1")
        self.lab.on("h1", "find", "/var/lib/shoal", "-mindepth", 1, "-delete")
        self.lab("start", "h1")
        earlier = self.witness.starts()
        self.lab.shoal("h1", "restore", backup, "--advertise-addr", environment["ADDRESS"])
        self.lab.shoal("h1", "node", "rm", "--force", lost)
        self.wait_for_start(earlier)
        self.promote_when_workers("h1", "h2", "h3")
        self.assert_safe()

    def recover_quorum(self, survivor):
        """Loses the other two managers, and returns them."""
        lost = [host for host in self.hosts if host != survivor]
        self.lab("kill", *lost)
        self.wait(lambda: self.lab.json(survivor, "raft", "status", "--json")["QuorumLost"],
                  f"{survivor} reports the lost quorum")
        self.lab.shoal(survivor, "init", "--force-new-cluster")
        return lost

    def test_quorum_recovery_on_the_servers_node(self):
        lost = self.recover_quorum("h3")
        self.lab("start", *lost)
        self.promote_when_workers("h3", *lost)
        self.assert_safe()

    def test_quorum_recovery_without_the_servers_node(self):
        earlier = self.witness.starts()
        lost = self.recover_quorum("h1")
        self.assert_slot_waits()
        self.lab("start", *lost)
        self.wait_until_kept()
        self.promote_when_workers("h1", *lost)
        self.assert_safe()
        self.assertEqual(self.witness.starts(), earlier)

    def state_files(self):
        """Returns the largest file of each kind on h3, by a pattern of its name."""
        files = {}
        for directory, subdirectories, names in os.walk(self.disk):
            subdirectories[:] = set(subdirectories) - {"_data", "superseded"}
            for path in (Path(directory, name) for name in names):
                kind = re.sub(r"\w{25,}|\d{6,}|(?<=snapshot-)\d+", "*",
                              str(path.relative_to(self.disk)))
                if ".damaged" not in kind and path.is_file() and (size := path.stat().st_size):
                    files[kind] = max(files.get(kind, (0, path)), (size, path))
        return {kind: path for kind, (_, path) in files.items()}

    def follow_remedy(self, message, check=True):
        """Runs the first command that the message names, on h3."""
        command = re.search("`(.*?)`", message)
        self.assertTrue(command, f"this message names no command: {message}")
        return self.lab.on("h3", "sh", "-c", f"cd {self.files} && {command[1]}", check=check)

    def truncate(self, kind):
        print(f"\ntruncating {kind}", end=" ", file=sys.stderr, flush=True)
        self.lab("stop", "h3")
        path = self.state_files()[kind]
        os.truncate(path, path.stat().st_size // 2)
        if self.lab("start", "h3", check=False).returncode:
            self.follow_remedy(self.lab.log("h3", 1))
            self.lab("start", "h3")

    def restart_with_all_files(self):
        """A restart creates the databases' table files, and a change then fills the raft log."""
        self.lab("restart", "h3")
        self.wait_for_cluster()
        self.lab.shoal("h1", "node", "update", "--label-add", f"change={os.urandom(4).hex()}", "h3")
        wait_until(lambda: "state/manager/raft/*.log" in self.state_files(), "h3 stores the change")

    def truncate_in_turn(self, kinds):
        for kind in sorted(kinds):
            if kind not in self.state_files():
                self.restart_with_all_files()
            self.truncate(kind)
            self.assert_safe()

    def test_truncated_node_files(self):
        kinds = {kind for kind in self.state_files() if not kind.startswith("state/manager/")}
        self.assertLessEqual({"state/node.state", "state/overlay_endpoints/*",
                              "containers/volumes/shop_data/volume"}, kinds)
        self.truncate_in_turn(kinds)

    def test_truncated_manager_files(self):
        self.restart_with_all_files()
        kinds = {kind for kind in self.state_files() if kind.startswith("state/manager/")}
        self.assertLessEqual({"state/manager/raft_member", "state/manager/raft/*.log",
                              "state/manager/tables/*.sst"}, kinds)
        self.truncate_in_turn(kinds)

    def test_truncated_files_of_the_only_manager(self):
        self.lab.shoal("h3", "node", "demote", "h1", "h2")
        # damage_test.py has the manager that stops before it learns this.
        self.wait(lambda: len(self.lab.json("h3", "status", "--json")["Managers"]) == 1,
                  "h3 knows that it is the only manager")
        self.lab.shoal("h3", "backup", self.files / "FILE")  # the placeholder in the remedy
        for kind, needs_backup in (("state/manager/raft/*.log", False),
                                   ("state/manager/data_key", True)):
            self.truncate(kind)
            warning, = self.wait(lambda: [
                text for text in self.lab.json("h3", "status", "--json")["Warnings"]
                if "--force-new-cluster" in text], "h3 reports that its state is lost")
            recovery = self.follow_remedy(warning, check=not needs_backup)
            if needs_backup:
                self.follow_remedy(recovery.stderr)
            self.assert_no_row_is_lost("h3")
        self.promote_when_workers("h3", "h1", "h2")
        self.assert_safe()


if __name__ == "__main__":
    postgres.main()
